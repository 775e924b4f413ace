<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Queue\Events;
use JobQueue\UncommittedTransaction;

/**
 * Rolls back the transactions that application code leaves open on Laravel's database connections in a worker.
 * See doc/guides/transactions.md.
 *
 * A transaction is implicit if it may exist only because autocommit is off. Any other transaction is explicit.
 *
 * @internal
 */
final class TransactionGuard
{
    private bool $inWorker = false;

    /** @var array<string, int> the transactions of the worker's caller, such as a test, in the form of depths() */
    private array $outer = [];

    /** @var list<string> the connections whose explicit transaction was rolled back, until rollBack() reports them */
    private array $uncommitted = [];

    /** The connection of failed_jobs, while Laravel's INSERT runs in a transaction that this class has begun. */
    private ?Connection $recording = null;

    public function __construct(private readonly Application $app) {}

    /**
     * The listeners that are added in booted() run after the application's, and before the one that records a failure.
     */
    public function listen(): void
    {
        $this->listenOnJobQueue([Events\WorkerStarting::class, Events\Looping::class], $this->workerStarted(...));
        $this->listenOnJobQueue([Events\JobFailed::class], $this->rollBackAndReport(...));
        $this->app->booted(function (): void {
            $this->listenOnJobQueue([Events\JobPopping::class], $this->noteOuterTransactions(...));
            $this->listenOnJobQueue(
                [
                    Events\JobPopping::class,
                    Events\JobPopped::class,
                    Events\JobProcessed::class,
                    Events\JobExceptionOccurred::class,
                    Events\JobFailed::class,
                    Events\JobAttempted::class,
                ],
                $this->rollBackAndReport(...),
            );
            $this->listenOnJobQueue([Events\JobFailed::class], $this->beforeRecordingFailure(...));
        });
        $this->app['events']->listen(Events\WorkerStopping::class, function (): void {
            $this->inWorker = false;
        });
    }

    /** Adds a listener that ignores the jobs and workers of other queue drivers. */
    private function listenOnJobQueue(array $events, \Closure $listener): void
    {
        $this->app['events']->listen($events, function (object $event) use ($listener): void {
            $usesJobQueue = isset($event->job)
                ? $event->job instanceof Job || $event->job instanceof DeadJob
                : Queue::of($this->app, $event->connectionName) !== null;
            if ($usesJobQueue) {
                $listener($event);
            }
        });
    }

    public function workerStarted(): void
    {
        $this->noteOuterTransactions();
        $this->inWorker = true;
    }

    /** Outside a worker's loop, the transactions that are open now belong to the caller. */
    public function noteOuterTransactions(): void
    {
        if (!$this->inWorker) {
            $this->outer = $this->depths();
        }
    }

    /**
     * Calls a job's handle(). What it leaves open is rolled back before the middleware continues, which may release a
     * lock in the database. A transaction that a middleware has begun is checked later. The job is the caller of any
     * worker that it starts.
     */
    public function aroundHandle(\Closure $handle): mixed
    {
        $outer = $this->outer;
        $inWorker = $this->inWorker;
        $this->inWorker = false;
        $before = $this->depths();
        try {
            return $handle();
        } finally {
            $this->outer = $outer;
            $this->inWorker = $inWorker;
            foreach ($this->connections() as $name => $connection) {
                $outerDepth = $outer[$name] ?? 0;
                $belongsToMiddleware = ($before[$name] ?? 0) !== $outerDepth;
                if (!$belongsToMiddleware && self::depth($connection) > $outerDepth) {
                    $this->rollBackConnection($name, $connection);
                }
            }
        }
    }

    public function isOpen(): bool
    {
        return $this->uncommitted || $this->openConnections();
    }

    /** Rolls back every open transaction, and returns the error for a job if one of them was explicit. */
    public function rollBack(): ?UncommittedTransaction
    {
        foreach ($this->openConnections() as $name => $connection) {
            $this->rollBackConnection($name, $connection);
        }
        $this->outer = $this->outer ? array_intersect_key($this->outer, $this->depths()) : [];
        $names = $this->uncommitted;
        $this->uncommitted = [];

        return $names ? new UncommittedTransaction(implode(', ', array_unique($names))) : null;
    }

    /** For code that runs when no job can be failed. */
    public function rollBackAndReport(): void
    {
        $error = $this->rollBack();
        if ($error) {
            report($error);
        }
    }

    public function afterRecordingFailure(): void
    {
        $connection = $this->recording;
        $this->recording = null;
        $connection?->commit();
    }

    /** Only PDO's MySQL driver can turn autocommit off. It does not see the statement SET autocommit. */
    public static function autocommits(\PDO $pdo): bool
    {
        return $pdo->getAttribute(\PDO::ATTR_DRIVER_NAME) !== 'mysql' || $pdo->getAttribute(\PDO::ATTR_AUTOCOMMIT);
    }

    /**
     * PDO also reports a transaction for a PostgreSQL connection that was lost. Laravel replaces that on the next
     * query.
     */
    public static function isClientInTransaction(mixed $pdo): bool
    {
        return $pdo instanceof \PDO &&
            $pdo->inTransaction() &&
            ($pdo->getAttribute(\PDO::ATTR_DRIVER_NAME) !== 'pgsql' ||
                $pdo->getAttribute(\PDO::ATTR_CONNECTION_STATUS) !== 'Bad connection.');
    }

    /** Without autocommit, nothing would commit the row in failed_jobs. No transaction is open at this point. */
    private function beforeRecordingFailure(Events\JobFailed $event): void
    {
        if (
            $event->job instanceof Job &&
            str_starts_with((string) $this->app['config']['queue.failed.driver'], 'database')
        ) {
            $connection = $this->app['db']->connection($this->app['config']['queue.failed.database']);
            $connection->reconnectIfMissingConnection();
            $pdo = $connection->getPdo();
            if ($pdo instanceof \PDO && !self::autocommits($pdo)) {
                $connection->beginTransaction();
                $this->recording = $connection;
            }
        }
    }

    private function rollBackConnection(int|string $name, Connection $connection): void
    {
        if (self::depth($connection) > 0) {
            $this->uncommitted[] = $name;
        }
        try {
            $outerDepth = $this->outer[$name] ?? 0;
            $connection->rollBack($outerDepth);
            if ($outerDepth === 0) {
                foreach (self::clientsInTransaction($connection) as $pdo) {
                    $pdo->rollBack();
                }
            }
        } catch (\PDOException) {
            // The server rolls back when the connection closes. The callbacks of afterCommit() have to be discarded
            // here.
            if ($connection->transactionLevel() > 0) {
                $this->app['db.transactions']->rollback($connection->getName(), 0);
            }
            $connection->disconnect();
            $worker = $this->app['queue.worker'];
            if ($worker instanceof PoolWorker) {
                // A new child also restores the session settings that were made during boot.
                $worker->lostConnection = true;
            }
        }
    }

    /** @return array<string, Connection> those with a transaction that is not the caller's */
    private function openConnections(): array
    {
        return array_filter(
            $this->connections(),
            fn(Connection $connection, $name) => isset($this->outer[$name])
                ? self::depth($connection) > $this->outer[$name]
                : $connection->transactionLevel() > 0 || self::clientsInTransaction($connection),
            ARRAY_FILTER_USE_BOTH,
        );
    }

    /** @return array<string, int> the depth of each connection that is in an explicit transaction */
    private function depths(): array
    {
        return array_filter(array_map(self::depth(...), $this->connections()));
    }

    /**
     * The number of nested explicit transactions. Laravel does not count one that was begun with SQL or on the PDO
     * object.
     */
    private static function depth(Connection $connection): int
    {
        $level = $connection->transactionLevel();
        if ($level > 0) {
            return $level;
        }

        return array_filter(self::clientsInTransaction($connection), self::autocommits(...)) ? 1 : 0;
    }

    /** @return array<\PDO> */
    private static function clientsInTransaction(Connection $connection): array
    {
        $write = $connection->getRawPdo();
        $read = $connection->getRawReadPdo();

        return array_filter($write === $read ? [$write] : [$write, $read], self::isClientInTransaction(...));
    }

    /** @return array<string, Connection> */
    private function connections(): array
    {
        return $this->app->resolved('db') ? $this->app['db']->getConnections() : [];
    }
}
