<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseTransactionRecord;
use Illuminate\Database\Events\TransactionBeginning;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Database\Events\TransactionRolledBack;
use Illuminate\Database\SQLiteConnection;
use Illuminate\Foundation\Testing\DatabaseTransactionsManager as TestTransactions;
use JobQueue\Internal\QueueInternals;
use JobQueue\Queue as Native;
use PHPUnit\Framework\TestCase;

/**
 * Ties pushes to the transactions of the application's database that the store belongs to.
 *
 * @internal
 */
final class SharedDatabase
{
    /** @var \WeakMap<\Closure, int> the position of each deferred write */
    private \WeakMap $deferred;
    private int $nextPosition = 0;

    /** @var array<string, array<int, array<int, Native>>> the store of each write, by connection, level and label */
    private array $undoable = [];

    public function __construct(private readonly Application $app, private readonly Store $store)
    {
        $this->deferred = new \WeakMap();
    }

    public function listen(): void
    {
        $this->app['events']->listen(TransactionBeginning::class, $this->beginImmediately(...));
        $this->app['events']->listen(TransactionCommitting::class, $this->putWritesFirst(...));
        $this->app['events']->listen(TransactionBeginning::class, $this->forgetCommitted(...));
        $this->app['events']->listen(TransactionRolledBack::class, $this->undoWrites(...));
    }

    /**
     * Returns the connection through which a push goes, or null if it needs the extension's own connection.
     *
     * @param string|null $database the connection that the store was taken from, or null if the store has a DSN
     */
    public function connection(Native $native, ?string $database): ?Connection
    {
        foreach (
            $database === null ? $this->busyConnections() : [$this->app['db']->connection($database)]
            as $connection
        ) {
            // After DB::reconnect(), only the configuration shows that the application has repointed a connection.
            if (
                $this->holds($connection->getConfig(), $native) &&
                $this->holds(
                    config("database.connections.{$connection->getName()}") ?? $connection->getConfig(),
                    $native,
                )
            ) {
                $connection->reconnectIfMissingConnection();

                // Without autocommit, nothing would commit the next job of a chain.
                return $connection->transactionLevel() > 0 || TransactionGuard::autocommits($connection->getPdo())
                    ? $connection
                    : null;
            }
        }

        return null;
    }

    /** Calls $write after the open transaction of a connection has committed. Returns false if there is none. */
    public function deferUntilCommit(?string $database, \Closure $write): bool
    {
        $db = $this->app['db']->connection($database);
        $open = $this->app['db.transactions']->callbackApplicableTransactions()->where('connection', $db->getName());
        if ($db->transactionLevel() === 0 || $open->isEmpty()) {
            return false;
        }
        $once = static function () use (&$write): void {
            [$pending, $write] = [$write, null];
            if ($pending) {
                $pending();
            }
        };
        $open->last()->addCallback($once);
        $this->deferred[$once] = $this->nextPosition++;

        return true;
    }

    /** Calls $write on a store in memory, and undoes it if a transaction that is open now is rolled back. */
    public function undoOnRollback(string $database, Native $store, \Closure $write): mixed
    {
        QueueInternals::labelWrites($store, $label = ++$this->nextPosition);
        for ($level = $this->app['db']->connection($database)->transactionLevel(); $level > 0; $level--) {
            $this->undoable[$database][$level][$label] = $store;
        }
        try {
            return $write();
        } finally {
            QueueInternals::labelWrites($store, 0);
        }
    }

    private function forgetCommitted(TransactionBeginning $event): void
    {
        unset($this->undoable[$event->connectionName][$event->connection->transactionLevel()]);
    }

    private function undoWrites(TransactionRolledBack $event): void
    {
        $writes = $this->undoable[$event->connectionName][$event->connection->transactionLevel() + 1] ?? [];
        foreach (array_reverse($writes, preserve_keys: true) as $label => $store) {
            QueueInternals::undoWrites($store, $label);
        }
    }

    public static function isInTransaction(Connection $connection): bool
    {
        return $connection->transactionLevel() > 0 || TransactionGuard::isClientInTransaction($connection->getRawPdo());
    }

    /**
     * Whether the store is in a database that tests roll back or empty. A test's worker would not see the jobs in the
     * test's transaction, and truncating would damage the store or miss its schema.
     */
    public function isResetByTests(Native $native, ?string $database): bool
    {
        $inTestTransaction =
            $this->app->resolved('db.transactions') && $this->app['db.transactions'] instanceof TestTransactions;

        return $database === null
            ? $inTestTransaction && $this->connection($native, null)
            : $inTestTransaction || (class_exists(TestCase::class, autoload: false) && $this->app->runningUnitTests());
    }

    /**
     * @return array<Connection> those in a transaction, and then the open SQLite connections, whose cursors another
     *     writer would invalidate
     */
    private function busyConnections(): array
    {
        $all = $this->app->resolved('db') ? $this->app['db']->getConnections() : [];

        return array_filter($all, self::isInTransaction(...)) +
            array_filter(
                $all,
                static fn(Connection $db) => $db instanceof SQLiteConnection && $db->getRawPdo() instanceof \PDO,
            );
    }

    private function holds(#[\SensitiveParameter] array $config, Native $native): bool
    {
        $dsn = $this->store->databaseDsn($config);

        return $dsn !== null && QueueInternals::usesDatabase($native, $dsn);
    }

    /**
     * Makes the deferred writes run in order, and before the application's callbacks. Laravel starts with the callbacks
     * of nested transactions, and skips the rest if one throws.
     */
    private function putWritesFirst(TransactionCommitting $event): void
    {
        if (count($this->deferred) > 0) {
            $committed = $this->app['db.transactions']->getCommittedTransactions();
            $committed->prepend($first = new DatabaseTransactionRecord($event->connectionName, 1));
            $committed
                ->concat($this->app['db.transactions']->getPendingTransactions())
                ->where('connection', $event->connectionName)
                ->flatMap(fn($transaction) => $transaction->getCallbacks())
                ->filter(fn($callback) => $callback instanceof \Closure && isset($this->deferred[$callback]))
                ->sortBy(fn($write) => $this->deferred[$write])
                ->each(fn($write) => $first->addCallback($write));
        }
    }

    /**
     * Takes SQLite's write lock when a transaction begins, in a pool or if the file contains the store. A transaction
     * that reads first, like Laravel's update of a batch, fails with "database is locked" if another process writes in
     * between. Before PHP 8.4, PDO offers only deferred transactions.
     */
    private function beginImmediately(TransactionBeginning $event): void
    {
        $connection = $event->connection;
        $inPool = $this->app->resolved('queue.worker') && $this->app['queue.worker'] instanceof PoolWorker;
        if (
            $connection instanceof SQLiteConnection &&
            $connection->transactionLevel() === 1 &&
            (($inPool &&
                $connection->getName() === (config('queue.batching.database') ?? config('database.default'))) ||
                collect($this->store->queueConnectionsOf($connection))->contains(
                    fn($config) => $inPool || !empty($config['dsn']),
                ))
        ) {
            $connection->getPdo()->exec('COMMIT');
            try {
                $connection->getPdo()->exec('BEGIN IMMEDIATE');
            } catch (\PDOException) {
                // Laravel counts the transaction as open. Its first write reports the error.
                $connection->getPdo()->exec('BEGIN');
            }
        }
    }
}
