<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Database;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseTransactionRecord;
use Illuminate\Database\Events\TransactionBeginning;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Database\Events\TransactionRolledBack;
use Illuminate\Database\SQLiteConnection;
use Illuminate\Foundation\Testing\DatabaseTransactionsManager as TestTransactions;
use Illuminate\Support\Collection;
use JobQueue\Internal\QueueInternals;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Pool\PoolWorker;
use JobQueue\Laravel\WorkerListeners;
use JobQueue\Queue as Native;
use PHPUnit\Framework\TestCase;

/**
 * Makes a dispatch commit or roll back with the application's transaction, as with Laravel's database driver. If this
 * transaction fails, no job may remain:
 *
 *     DB::transaction(fn() => SendInvoice::dispatch(Order::create($data)));
 *
 * A setting such as 'store' => 'database:main' ties the jobs to a connection, whose name the methods get as $database.
 * Queue chooses a method by where the store really is:
 *
 *     the store is                                  method              the job is
 *     in that database                              connection()        inserted inside the transaction
 *     in a separate file, because "main" is SQLite  deferUntilCommit()  pushed after the commit
 *     in memory, because tests reset "main"         deferUntilCommit()  pushed after the commit
 *     in memory, because the DSN is "memory:"       undoOnRollback()    pushed at once, and removed by a rollback
 *
 * The class also keeps the application's SQLite transactions from failing when workers write to the same file.
 *
 * @internal
 * @phpstan-import-type ConnectionConfig from Settings
 * @phpstan-import-type DatabaseConfig from Store
 */
final class SharedDatabase
{
    private const NO_LABEL = 0;

    /** @var \WeakMap<\Closure, int> the callbacks of deferUntilCommit(), each with its position in dispatch order */
    private \WeakMap $deferred;

    private int $nextDeferredPosition = 0;

    /** undoOnRollback() labels each write with the next number, by which the store can undo that write later. */
    private int $lastLabel = self::NO_LABEL;

    /**
     * The writes that a rollback has to undo. Each is listed under every transaction level that was open at the time.
     *
     * @var array<string, array<int, array<int, Native>>> connection name => level => label => store
     */
    private array $undoable = [];

    /**
     * The process that has begun the latest transaction of each connection. Unlike Laravel's list of connections, this
     * also has those that are still in use after DB::purge().
     *
     * @var \WeakMap<Connection, int>
     */
    private \WeakMap $transacting;

    public function __construct(
        private readonly Application $app,
        private readonly Store $store,
        private readonly WorkerListeners $worker,
    ) {
        $this->deferred = new \WeakMap();
        $this->transacting = new \WeakMap();
    }

    public function listen(): void
    {
        $events = $this->app->make('events');
        $events->listen(TransactionBeginning::class, function (TransactionBeginning $event): void {
            if ($event->connection->transactionLevel() === 1) {
                $this->beginImmediately($event->connection);
                $this->transacting[$event->connection] = (int) getmypid();
            }
            $this->resetUndoableWrites($event);
        });
        $events->listen(TransactionCommitting::class, $this->putWritesFirst(...));
        $events->listen(TransactionRolledBack::class, $this->undoWrites(...));
    }

    // ---- Pushing through the application's connection ---------------------------------------------------------------

    /**
     * Returns the connection through which a push goes, or null if it needs the extension's own connection.
     *
     * @param string|null $database the name of the store's Laravel connection, or null if the store has its own DSN
     */
    public function connection(Native $native, ?string $database): ?Connection
    {
        $candidates = $database === null ? $this->busyConnections() : [$this->app->make('db')->connection($database)];
        foreach ($candidates as $connection) {
            if (!$this->containsStore(Store::settingsOf($connection), $native)) {
                continue;
            }
            // A tenancy package may have changed the configuration and called DB::reconnect(). The connection then
            // leads to another database, although getConfig() still returns the old settings.
            /** @var DatabaseConfig $configured */
            $configured = config("database.connections.{$connection->getName()}") ?? Store::settingsOf($connection);
            if (!$this->containsStore($configured, $native)) {
                continue;
            }

            $connection->reconnectIfMissingConnection();
            // With autocommit off and no transaction of Laravel's, nothing would commit the job.
            $willCommit = $connection->transactionLevel() > 0 || TransactionGuard::autocommits($connection->getPdo());

            return $willCommit ? $connection : null;
        }

        return null;
    }

    /**
     * Returns the connections that a push must use if they lead to the store. Those in a transaction come first. Open
     * SQLite connections follow: one may be looping over cursor(), which another connection's write would invalidate.
     *
     * @return array<Connection>
     */
    private function busyConnections(): array
    {
        $all = $this->app->resolved('db') ? $this->app->make('db')->getConnections() : [];
        $inTransaction = array_filter($all, self::isInTransaction(...));
        $openSqlite = array_filter(
            $all,
            static fn(Connection $db) => $db instanceof SQLiteConnection && $db->getRawPdo() instanceof \PDO,
        );

        return $inTransaction + $openSqlite;
    }

    /** @param DatabaseConfig $config */
    private function containsStore(#[\SensitiveParameter] array $config, Native $native): bool
    {
        $dsn = $this->store->databaseDsn($config);

        return $dsn !== null && QueueInternals::usesDatabase($native, $dsn);
    }

    public static function isInTransaction(Connection $connection): bool
    {
        return $connection->transactionLevel() > 0 || TransactionGuard::isClientInTransaction($connection->getRawPdo());
    }

    // ---- Pushing after the commit -----------------------------------------------------------------------------------

    /**
     * Returns the transactions that an afterCommit() callback can wait for, which excludes the one around a test.
     * Laravel's list keeps a transaction whose COMMIT has failed or whose connection was closed, so those are left out.
     *
     * @param (\Closure(Connection): bool)|null $filter a further condition for their connections
     * @return Collection<int, DatabaseTransactionRecord>
     */
    public function openTransactions(?\Closure $filter = null): Collection
    {
        /** @var Collection<int, DatabaseTransactionRecord> $listed */
        $listed = $this->app->bound('db.transactions')
            ? $this->app->make('db.transactions')->callbackApplicableTransactions()
            : collect();
        if ($listed->isEmpty()) {
            return $listed;
        }
        $connections = $this->app->make('db')->getConnections();
        foreach ($this->transacting as $db => $_) {
            $connections[] = $db;
        }
        $names = [];
        foreach ($connections as $db) {
            if ($db->transactionLevel() > 0 && (!$filter || $filter($db))) {
                $names[] = $db->getName();
            }
        }

        return $listed->whereIn('connection', $names);
    }

    /** Whether the connection's latest transaction was begun before this process was forked. */
    public function hasInheritedTransaction(Connection $db): bool
    {
        return isset($this->transacting[$db]) && $this->transacting[$db] !== getmypid();
    }

    /**
     * Returns a dummy transaction, whose callbacks run before those of the transaction that is committing. Laravel runs
     * the callbacks of its list of committed transactions in order.
     */
    public function beforeCommitCallbacks(string $connectionName): DatabaseTransactionRecord
    {
        $first = new DatabaseTransactionRecord($connectionName, level: 1);
        $this->app->make('db.transactions')->getCommittedTransactions()->prepend($first);

        return $first;
    }

    /** Calls $write after the open transaction of a connection has committed. Returns false if there is none. */
    public function deferUntilCommit(?string $database, \Closure $write): bool
    {
        $name = $this->app->make('db')->connection($database)->getName();
        $innermost = $this->openTransactions()->where('connection', $name)->last();
        if (!$innermost) {
            return false;
        }

        // putWritesFirst() registers the callback a second time, but it must write only once.
        $once = static function () use (&$write): void {
            $pending = $write;
            $write = null;
            if ($pending) {
                $pending();
            }
        };
        $innermost->addCallback($once);
        $this->deferred[$once] = $this->nextDeferredPosition++;

        return true;
    }

    /**
     * Makes the deferred writes run in dispatch order, and before the application's afterCommit() callbacks. Otherwise
     * the jobs of nested transactions would be pushed first, and a callback that throws would lose the jobs after it.
     */
    private function putWritesFirst(TransactionCommitting $event): void
    {
        if (count($this->deferred) > 0) {
            $first = $this->beforeCommitCallbacks($event->connectionName);
            /** @var Collection<int, DatabaseTransactionRecord> $committed */
            $committed = $this->app->make('db.transactions')->getCommittedTransactions();
            /** @var Collection<int, DatabaseTransactionRecord> $pending */
            $pending = $this->app->make('db.transactions')->getPendingTransactions();
            $committed
                ->concat($pending)
                ->where('connection', $event->connectionName)
                ->flatMap(fn($transaction) => $transaction->getCallbacks())
                ->filter(fn($callback) => $callback instanceof \Closure && isset($this->deferred[$callback]))
                ->sortBy(fn($write) => $this->deferred[$write])
                ->each(fn($write) => $first->addCallback($write));
        }
    }

    /**
     * Whether a test may roll back or empty the store's database, so that Queue must use a store in memory instead.
     * Under RefreshDatabase, a worker would not see the jobs in the test's uncommitted transaction. DatabaseTruncation
     * would either damage the store's tables or, if they are in another schema, leave their jobs behind.
     */
    public function isResetByTests(Native $native, ?string $database): bool
    {
        $inTestTransaction =
            $this->app->resolved('db.transactions') && $this->app->make('db.transactions') instanceof TestTransactions;

        // A store with its own DSN is affected only if that DSN leads to a database that the test is using.
        if ($database === null) {
            return $inTestTransaction && $this->connection($native, null) !== null;
        }

        return $inTestTransaction || (class_exists(TestCase::class, autoload: false) && $this->app->runningUnitTests());
    }

    // ---- Undoing a push after a rollback ----------------------------------------------------------------------------

    /**
     * Calls $write on a store in memory, and undoes it if a transaction that is open now is rolled back.
     *
     * @template T
     * @param \Closure(): T $write
     * @return T
     */
    public function undoOnRollback(string $database, Native $store, \Closure $write): mixed
    {
        $label = ++$this->lastLabel;
        QueueInternals::labelWrites($store, $label);
        for ($level = $this->app->make('db')->connection($database)->transactionLevel(); $level > 0; $level--) {
            $this->undoable[$database][$level][$label] = $store;
        }
        try {
            return $write();
        } finally {
            QueueInternals::labelWrites($store, self::NO_LABEL);
        }
    }

    /** Starts a transaction with an empty list, so that its rollback spares the writes of an earlier one. */
    private function resetUndoableWrites(TransactionBeginning $event): void
    {
        unset($this->undoable[$event->connectionName][$event->connection->transactionLevel()]);
    }

    /** Undoes the writes of the transaction that was rolled back, which Laravel's level no longer includes. */
    private function undoWrites(TransactionRolledBack $event): void
    {
        $writes = $this->undoable[$event->connectionName][$event->connection->transactionLevel() + 1] ?? [];
        foreach (array_reverse($writes, preserve_keys: true) as $label => $store) {
            QueueInternals::undoWrites($store, $label);
        }
    }

    // ---- SQLite's write lock ----------------------------------------------------------------------------------------

    /**
     * Takes SQLite's write lock when a transaction begins, if jobqueue's processes also write there. A transaction
     * that reads first, like Laravel's update of a batch, fails with "database is locked" if another process writes in
     * between. Before PHP 8.4, PDO offers only deferred transactions.
     */
    private function beginImmediately(Connection $connection): void
    {
        if ($connection instanceof SQLiteConnection && $this->hasOtherWriters($connection)) {
            // This replaces the empty transaction that PDO has just begun.
            $connection->getPdo()->exec('COMMIT');
            try {
                $connection->getPdo()->exec('BEGIN IMMEDIATE');
            } catch (\PDOException) {
                // Laravel counts the transaction as open. Its first write reports the error.
                $connection->getPdo()->exec('BEGIN');
            }
        }
    }

    /** Whether other jobqueue processes are likely to write to this SQLite database. */
    private function hasOtherWriters(SQLiteConnection $connection): bool
    {
        $isWorker = $this->worker->hasWorked();
        $inPool =
            $isWorker && $this->app->resolved('queue.worker') && $this->app->make('queue.worker') instanceof PoolWorker;
        // Workers update Laravel's table of batches at the same time.
        if ($isWorker && $connection->getName() === (config('queue.batching.database') ?? config('database.default'))) {
            return true;
        }

        // If jobs are tied to this database, it can have two kinds of other writers:
        // - Under jobqueue:work, the jobs that run in parallel to this one.
        // - The workers, if a DSN has put the store into this very file instead of a separate one.
        if ($inPool) {
            return $this->store->queueConnectionsOf($connection) !== [];
        }

        // The first condition spares most transactions the slow comparison of databases.
        return array_filter(Settings::connections($this->app), self::hasDsn(...)) &&
            array_filter($this->store->queueConnectionsOf($connection), self::hasDsn(...));
    }

    /** @param ConnectionConfig $config */
    private static function hasDsn(#[\SensitiveParameter] mixed $config): bool
    {
        return !empty($config['dsn']);
    }
}
