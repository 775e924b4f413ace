<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Database;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseManager;
use JobQueue\Laravel\Pool\PoolWorker;
use JobQueue\UncommittedTransaction;

/**
 * Rolls back the transactions that application code leaves open on Laravel's database connections in a worker. The next
 * jobs would otherwise run inside them. See doc/guides/transactions.md.
 *
 * There are three kinds of open transaction:
 * - Explicit: the application has begun it, for example with DB::beginTransaction(). It is rolled back and reported.
 * - Implicit: with MySQL's autocommit off, even a SELECT opens one. It is rolled back silently.
 * - Outer: it was open before the worker started, for example in a test with RefreshDatabase. It is left alone.
 *
 * A connection's "depth" is its number of nested transactions. Suppose that a job in such a test forgets to commit:
 *
 *     event                     depth   this class
 *     the worker starts         1       workerStarted() notes 1 as the outer depth
 *     handle() begins another   2
 *     handle() returns          1       aroundHandle() rolls back, and notes that in $unreportedRollbacks
 *     the middleware returns    1       Job calls rollBack(), and fails with the error that it returns
 *
 * The application's listeners and a job's failed() can leave a transaction open too, so the worker's events repeat the
 * check, but only report the error. For JobFailed, WorkerListeners arranges this order:
 *
 *     added by                   listener
 *     register()                 rolls back what failed() has left open
 *     the application            its own listeners
 *     listenAfterApplication()   rolls back what those have left open
 *     listenAfterApplication()   with autocommit off, begins a transaction for the next listener
 *     queue:work                 inserts the job into failed_jobs
 *
 * Job then commits that transaction with afterRecordingFailure(). Laravel itself never commits the INSERT, so with
 * autocommit off, the next check would roll it back as an implicit transaction.
 *
 * @internal
 */
final class TransactionGuard
{
    /**
     * Freezes $outerDepths while a worker's loop runs. Every pop calls noteOuterTransactions(), which would otherwise
     * accept a transaction that was left open since the worker started as an outer one.
     */
    private bool $inWorker = false;

    /** @var array<string, int> the number of nested outer transactions, by connection */
    private array $outerDepths = [];

    /** @var list<string> the connections whose explicit transaction was rolled back, until rollBack() reports them */
    private array $unreportedRollbacks = [];

    /** With autocommit off: the connection on which Laravel's INSERT into failed_jobs has yet to be committed. */
    private ?Connection $failedJobsConnection = null;

    /**
     * The service "db", until the application replaces it. A job causes a dozen checks, and the container is slow.
     *
     * @var DatabaseManager|null
     */
    private ?object $db = null;

    private bool $watchesBinding = false;

    public function __construct(private readonly Application $app) {}

    public function workerStarted(): void
    {
        $this->noteOuterTransactions();
        $this->inWorker = true;
    }

    public function workerStopped(): void
    {
        $this->inWorker = false;
    }

    public function noteOuterTransactions(): void
    {
        if (!$this->inWorker) {
            $this->outerDepths = $this->explicitDepths();
        }
    }

    /**
     * Calls a job's handle(), and rolls back what it leaves open before the job's middleware continues. Otherwise
     * WithoutOverlapping could release its database lock inside the transaction, and the rollback would restore it.
     *
     * @template T
     * @param \Closure(): T $handle
     * @return T
     */
    public function aroundHandle(\Closure $handle): mixed
    {
        // The job may run a nested worker, with Artisan::call('queue:work'). That worker must note the job's
        // transactions as outer ones, so this worker's state is set aside meanwhile.
        $savedOuterDepths = $this->outerDepths;
        $wasInWorker = $this->inWorker;
        $this->inWorker = false;
        $depthsBeforeHandle = $this->explicitDepths();
        try {
            return $handle();
        } finally {
            $this->outerDepths = $savedOuterDepths;
            $this->inWorker = $wasInWorker;
            $this->db = null; // Laravel does not announce every way of replacing it, such as an alias.
            $this->rollBackAfterHandle($depthsBeforeHandle);
        }
    }

    /**
     * Skips a connection on which a middleware had begun a transaction, because the middleware has yet to commit it.
     *
     * @param array<string, int> $depthsBeforeHandle
     */
    private function rollBackAfterHandle(array $depthsBeforeHandle): void
    {
        foreach ($this->connections() as $name => $connection) {
            $outerDepth = $this->outerDepths[$name] ?? 0;
            $belongsToMiddleware = ($depthsBeforeHandle[$name] ?? 0) !== $outerDepth;
            if (!$belongsToMiddleware && self::explicitDepth($connection) > $outerDepth) {
                $this->rollBackConnection($name, $connection);
            }
        }
    }

    /** Whether the job has a transaction open, or had one that aroundHandle() rolled back and is not yet reported. */
    public function isOpen(): bool
    {
        return $this->unreportedRollbacks || $this->connectionsLeftInTransaction();
    }

    /** Rolls back every open transaction, and returns the error for a job if one of them was explicit. */
    public function rollBack(): ?UncommittedTransaction
    {
        foreach ($this->connectionsLeftInTransaction() as $name => $connection) {
            $this->rollBackConnection($name, $connection);
        }
        // Outer transactions that have ended meanwhile are forgotten.
        $this->outerDepths = $this->outerDepths ? array_intersect_key($this->outerDepths, $this->explicitDepths()) : [];
        $names = $this->unreportedRollbacks;
        $this->unreportedRollbacks = [];

        return $names ? new UncommittedTransaction(implode(', ', array_unique($names))) : null;
    }

    /** For places where there is no job to fail. */
    public function rollBackAndReport(): void
    {
        $error = $this->rollBack();
        if ($error) {
            report($error);
        }
    }

    /** With autocommit off, begins a transaction for Laravel's INSERT into failed_jobs. */
    public function beforeRecordingFailure(): void
    {
        /** @var array{driver?: ?string, database?: ?string}|null $failed */
        $failed = $this->app->make('config')->get('queue.failed');
        if (str_starts_with($failed['driver'] ?? '', 'database')) {
            $connection = $this->app->make('db')->connection($failed['database'] ?? null);
            $connection->reconnectIfMissingConnection();
            $pdo = $connection->getPdo();
            if ($pdo instanceof \PDO && !self::autocommits($pdo)) {
                $connection->beginTransaction();
                $this->failedJobsConnection = $connection;
            }
        }
    }

    /** Commits the transaction of beforeRecordingFailure(), if any. Call it after Laravel's fail(). */
    public function afterRecordingFailure(): void
    {
        $connection = $this->failedJobsConnection;
        $this->failedJobsConnection = null;
        $connection?->commit();
    }

    /** Only PDO's MySQL driver can turn autocommit off. A change with the SQL "SET autocommit" is not detected. */
    public static function autocommits(\PDO $pdo): bool
    {
        return $pdo->getAttribute(\PDO::ATTR_DRIVER_NAME) !== 'mysql' || $pdo->getAttribute(\PDO::ATTR_AUTOCOMMIT);
    }

    /**
     * Whether $pdo is a connected PDO object with an open transaction. PDO also reports one for a lost PostgreSQL
     * connection. That does not count, because Laravel reconnects on the next query.
     *
     * @phpstan-assert-if-true =\PDO $pdo
     */
    public static function isClientInTransaction(mixed $pdo): bool
    {
        return $pdo instanceof \PDO &&
            $pdo->inTransaction() &&
            ($pdo->getAttribute(\PDO::ATTR_DRIVER_NAME) !== 'pgsql' ||
                $pdo->getAttribute(\PDO::ATTR_CONNECTION_STATUS) !== 'Bad connection.');
    }

    /** Rolls back all but the outer transactions. An explicit one is noted for rollBack() to report. */
    private function rollBackConnection(int|string $name, Connection $connection): void
    {
        if (self::explicitDepth($connection) > 0) {
            $this->unreportedRollbacks[] = (string) $name;
        }
        try {
            $outerDepth = $this->outerDepths[$name] ?? 0;
            $connection->rollBack($outerDepth);
            if ($outerDepth === 0) {
                // Laravel rolls back only the transactions that it has begun itself.
                foreach (self::pdosInTransaction($connection) as $pdo) {
                    $pdo->rollBack();
                }
            }
        } catch (\PDOException) {
            $this->dropConnection($connection);
        }
    }

    /** Closes a connection whose rollback has failed, which makes the server roll back. */
    private function dropConnection(Connection $connection): void
    {
        if ($connection->transactionLevel() > 0) {
            // Discard the callbacks of afterCommit().
            $this->app->make('db.transactions')->rollback((string) $connection->getName(), 0);
        }
        $connection->disconnect();
        $worker = $this->app->make('queue.worker');
        if ($worker instanceof PoolWorker) {
            // This makes jobqueue:work replace the process, which also restores the session settings made at boot.
            $worker->lostConnection = true;
        }
    }

    /** @return array<string, Connection> those with a transaction other than an outer one */
    private function connectionsLeftInTransaction(): array
    {
        $open = [];
        foreach ($this->connections() as $name => $connection) {
            if (isset($this->outerDepths[$name])) {
                $isOpen = self::explicitDepth($connection) > $this->outerDepths[$name];
            } else {
                // Unlike explicitDepth(), this also finds an implicit transaction.
                $isOpen = $connection->transactionLevel() > 0 || self::pdosInTransaction($connection);
            }
            if ($isOpen) {
                $open[$name] = $connection;
            }
        }

        return $open;
    }

    /** @return array<string, int> the depth of each connection that is in an explicit transaction */
    private function explicitDepths(): array
    {
        return array_filter(array_map(self::explicitDepth(...), $this->connections()));
    }

    private static function explicitDepth(Connection $connection): int
    {
        $level = $connection->transactionLevel();
        if ($level > 0) {
            return $level;
        }

        // Laravel does not count a transaction that was begun with SQL or on the PDO object. With autocommit on, such a
        // transaction cannot be implicit.
        return array_filter(self::pdosInTransaction($connection), self::autocommits(...)) ? 1 : 0;
    }

    /** @return array<\PDO> */
    private static function pdosInTransaction(Connection $connection): array
    {
        $write = $connection->getRawPdo();
        $read = $connection->getRawReadPdo();

        return array_filter($write === $read ? [$write] : [$write, $read], self::isClientInTransaction(...));
    }

    /** @return array<string, Connection> */
    private function connections(): array
    {
        return ($this->db ??= $this->resolveDatabaseManager())?->getConnections() ?? [];
    }

    /** @return DatabaseManager|null or a decorator or mock of it */
    private function resolveDatabaseManager(): ?object
    {
        if (!$this->app->resolved('db')) {
            return null;
        }
        if (!$this->watchesBinding) {
            $this->watchesBinding = true;
            $forget = function (): void {
                $this->db = null;
            };
            $this->app->rebinding('db', $forget);
            $this->app->afterResolving('db', $forget); // forgetInstance() does not count as rebinding.
        }

        return $this->app->make('db');
    }
}
