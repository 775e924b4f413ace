<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\ConnectionEstablished;
use Illuminate\Database\Events\QueryExecuted;
use Illuminate\Database\MySqlConnection;
use Illuminate\Queue\Events;
use JobQueue\QueueException;
use JobQueue\Transactions;
use JobQueue\UncommittedTransaction;

/**
 * Rolls back the transactions that application code leaves open in a worker, and resets Laravel's record of them.
 * See "Transactions left open" in doc/guides/forking.md.
 *
 * @internal
 */
final class TransactionGuard
{
    private const READ = '/^[\s(]*(select|show|with(?!.*\b(update|delete)\b))\b/is';

    private bool $inWorker = false;

    /** @var array<int, int> the transactions of the worker's caller, such as a test: Laravel's depth by the client's object id */
    private array $outer = [];

    /** @var \WeakMap<Connection, bool> whether Laravel has executed only reads since the transaction began */
    private \WeakMap $onlyRead;

    /** The connection that is executing a statement in a written transaction that Laravel did not begin. */
    private ?Connection $executingAfterWrite = null;

    /** @var list<string> the connections whose written transaction has ended without a commit, until rollBack() reports them */
    private array $lost = [];

    /** The connection of failed_jobs, while autocommit is turned on for Laravel's own INSERT. */
    private ?Connection $recording = null;

    public function __construct(private readonly Application $app)
    {
        $this->onlyRead = new \WeakMap();
    }

    /** The listeners that are added in booted() run after the application's, and before the one that records a failure. */
    public function listen(): void
    {
        $listen = fn(array $events, \Closure $step) => $this->app['events']->listen($events, function (object $event) use ($step): void {
            if (isset($event->job) ? $event->job instanceof Job || $event->job instanceof DeadJob : Queue::of($this->app, $event->connectionName)) {
                $step($event);
            }
        });
        $listen([Events\WorkerStarting::class, Events\Looping::class], $this->workerStarted(...));
        $listen([Events\JobFailed::class], $this->rollBackAndReport(...));
        $this->app->booted(function () use ($listen): void {
            $listen([Events\JobPopping::class], $this->noteOuterTransactions(...));
            $listen([Events\JobPopping::class, Events\JobPopped::class, Events\JobProcessed::class, Events\JobExceptionOccurred::class,
                Events\JobFailed::class, Events\JobAttempted::class], $this->rollBackAndReport(...));
            $listen([Events\JobFailed::class], $this->beforeRecordingFailure(...));
        });
        $this->app['events']->listen(Events\WorkerStopping::class, function (): void {
            $this->inWorker = false;
        });
        $this->app['events']->listen(ConnectionEstablished::class, fn($event) => $this->watchStatements($event->connection));
        $this->app['events']->listen(QueryExecuted::class, function (): void {
            $this->executingAfterWrite = null;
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
        $this->outer = $this->inWorker ? $this->outer : $this->explicitTransactions();
    }

    /**
     * Calls a job's handle(). What it leaves open is rolled back before the middleware continues, which may release a lock in the
     * database. A transaction that a middleware has begun is checked later. The job is the caller of any worker that it starts.
     */
    public function aroundHandle(\Closure $handle): mixed
    {
        [$outer, $inWorker, $this->inWorker] = [$this->outer, $this->inWorker, false];
        $wasOpen = $this->isOpen();
        try {
            return $handle();
        } finally {
            [$this->outer, $this->inWorker] = [$outer, $inWorker];
            if (! $wasOpen && $this->explicitTransactions() !== $outer) {
                $this->rollBackAll();
            }
        }
    }

    public function isOpen(): bool
    {
        return $this->lost || $this->openClients() || $this->nestedConnections();
    }

    /** Returns the error for a job if one of the transactions counts as written. */
    public function rollBack(): ?UncommittedTransaction
    {
        $this->rollBackAll();
        [$written, $this->lost] = [$this->lost, []];

        return $written ? new UncommittedTransaction(implode(', ', $written)) : null;
    }

    /** For code that runs when no job can be failed. */
    public function rollBackAndReport(): void
    {
        transform($this->rollBack(), report(...));
    }

    public function afterRecordingFailure(): void
    {
        [$connection, $this->recording] = [$this->recording, null];
        $connection?->unprepared('SET autocommit = 0');
    }

    /** Without autocommit, nothing would commit the row in failed_jobs. No transaction is open at this point. */
    private function beforeRecordingFailure(Events\JobFailed $event): void
    {
        if ($event->job instanceof Job && str_starts_with((string) $this->app['config']['queue.failed.driver'], 'database')
            && self::lacksAutocommit($connection = $this->app['db']->connection($this->app['config']['queue.failed.database']))) {
            $connection->unprepared('SET autocommit = 1');
            $this->recording = $connection;
        }
    }

    private function rollBackAll(): void
    {
        foreach ($this->openClients() as $client) {
            if ($this->rollBackClient($client, $connection = $this->connectionOf($client))) {
                $this->lost[] = $connection?->getName() ?? $client::class;
            }
        }
        $this->executingAfterWrite = null;
        foreach ($this->nestedConnections() as $connection) {
            if ($depth = $this->outerDepth($connection)) {
                $this->lost[] = $connection->getName(); // No database tells whether there were writes since a savepoint.
            }
            rescue(fn() => $connection->rollBack($depth), fn() => rescue($connection->disconnect(...)));
        }
    }

    /** Returns whether the transaction counts as written. */
    private function rollBackClient(object $client, ?Connection $connection): bool
    {
        $isReadReplica = $client !== $connection?->getRawPdo();
        $onlyRead = $connection && ($isReadReplica || ($this->onlyRead[$connection] ?? false)) && self::lacksAutocommit($connection);
        if (isset($connection, $this->onlyRead[$connection])) {
            $this->onlyRead[$connection] = false;
        }
        try {
            return Transactions::rollBack($client) && ! $onlyRead;
        } catch (QueueException) {
            // Laravel reconnects on the next query. Any other connection needs a new process.
            $connection ? rescue($connection->disconnect(...)) : $this->app['queue.worker']->shouldQuit = true;

            return true;
        }
    }

    /**
     * Without autocommit, a correct job that ends with a SELECT leaves a transaction, and MySQL cannot tell that it only read.
     * Also, Laravel silently reconnects when it loses a connection in a transaction that it did not begin.
     */
    private function watchStatements(Connection $connection): void
    {
        if ($this->executingAfterWrite === $connection) {
            $this->lost[] = $connection->getName();
        }
        if (! isset($this->onlyRead[$connection]) && $this->app->runningInConsole()) {
            $this->onlyRead[$connection] = false;
            $connection->beforeExecuting(function (string $sql, array $bindings, Connection $connection): void {
                $written = ($pdo = $connection->getRawPdo()) instanceof \PDO && $pdo->inTransaction() && ! $this->onlyRead[$connection];
                $this->onlyRead[$connection] = ! $written && preg_match(self::READ, $sql);
                $this->executingAfterWrite = $written && $connection->transactionLevel() === 0 ? $connection : null;
            });
        }
    }

    /** False inside DB::beginTransaction(), because the transaction is then an explicit one. */
    public static function lacksAutocommit(?Connection $connection): bool
    {
        return $connection instanceof MySqlConnection && $connection->transactionLevel() === 0
            && rescue(fn() => ! $connection->scalar('SELECT @@autocommit', useReadPdo: false), false, report: false);
    }

    /** @return array<int, int> the open transactions in the form of $outer, except those that exist only because autocommit is off */
    private function explicitTransactions(): array
    {
        return collect(Transactions::open())->keyBy(fn($client) => spl_object_id($client))->map($this->connectionOf(...))
            ->reject(self::lacksAutocommit(...))->map(fn(?Connection $connection) => $connection?->transactionLevel() ?? 0)->all();
    }

    /** @return list<object> */
    private function openClients(): array
    {
        $open = Transactions::open();
        $open = array_combine(array_map(spl_object_id(...), $open), $open);
        $this->outer = array_intersect_key($this->outer, $open);

        return array_values(array_diff_key($open, $this->outer));
    }

    /** @return array<Connection> */
    private function nestedConnections(): array
    {
        return array_filter($this->connections(), fn(Connection $connection) => $connection->transactionLevel() > $this->outerDepth($connection));
    }

    private function outerDepth(Connection $connection): int
    {
        return $this->outer[spl_object_id($connection->getRawPdo() ?? $connection)] ?? 0;
    }

    private function connectionOf(object $client): ?Connection
    {
        return collect($this->connections())->first(fn(Connection $db) => $db->getRawPdo() === $client || $db->getRawReadPdo() === $client);
    }

    /** @return array<string, Connection> */
    private function connections(): array
    {
        return $this->app->resolved('db') ? $this->app['db']->getConnections() : [];
    }
}
