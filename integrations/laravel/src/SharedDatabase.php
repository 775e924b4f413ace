<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\MigrationsEnded;
use Illuminate\Database\Events\NoPendingMigrations;
use Illuminate\Database\Events\TransactionBeginning;
use Illuminate\Database\SQLiteConnection;
use Illuminate\Foundation\Testing\DatabaseTransactionsManager as TestTransactions;
use JobQueue\Queue as Native;
use PHPUnit\Framework\TestCase;

/**
 * Handles a database of the application that also holds a store.
 *
 * @internal
 */
final class SharedDatabase
{
    public function __construct(private readonly Application $app, private readonly Store $store) {}

    public function listen(): void
    {
        $this->app['events']->listen([MigrationsEnded::class, NoPendingMigrations::class], $this->migrate(...));
        $this->app['events']->listen(TransactionBeginning::class, $this->beginImmediately(...));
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

        return $dsn !== null && $native->usesDatabase($dsn);
    }

    /**
     * The first dispatch may be inside a transaction, and MySQL cannot use tables that are newer than the transaction.
     */
    private function migrate(object $event): void
    {
        if (empty($event->options['pretend']) && extension_loaded('jobqueue')) {
            foreach ($this->queueConnectionsOf($this->app['db']->getDefaultConnection()) as $name) {
                Queue::of($this->app, $name)?->native()->migrate();
            }
        }
    }

    /**
     * Takes SQLite's write lock when a transaction begins. A transaction that reads first fails with "database is
     * locked" if a worker writes in between, as Laravel's update of a batch does. Before PHP 8.4, PDO offers only
     * deferred transactions.
     */
    private function beginImmediately(TransactionBeginning $event): void
    {
        $connection = $event->connection;
        if (
            $connection instanceof SQLiteConnection &&
            $connection->transactionLevel() === 1 &&
            $this->queueConnectionsOf($connection->getName())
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

    /** @return list<string> */
    private function queueConnectionsOf(?string $database): array
    {
        return array_keys(
            array_filter(
                $this->app['config']['queue.connections'],
                fn($config) => ($config['driver'] ?? null) === 'jobqueue' &&
                    $database !== null &&
                    $this->store->databaseOf($config) === $database,
            ),
        );
    }
}
