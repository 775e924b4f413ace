<?php

// SPDX-License-Identifier: MIT
// Finds out whether the transaction in which a test has pushed was rolled back.

declare(strict_types=1);

namespace JobQueue\Testing;

/**
 * PDO does not report how a transaction ends. Each push therefore inserts a row into a temporary table of its
 * connection, and counts as rolled back once that row is gone. The SQL is the same for every database.
 *
 * @internal
 */
final class RollbackDetector
{
    private const CREATE = 'CREATE TEMPORARY TABLE IF NOT EXISTS jobqueue_test_pushes (id INTEGER)';

    /** Static, because a connection and its table may outlast a test. */
    private static int $lastId = 0;

    /**
     * The arguments of Queue::using(), by the connection's object id: a PDO or a function that executes SQL, and
     * optionally a function that returns whether a transaction is open.
     *
     * @var array<int, array{\PDO|\Closure, ?callable}>
     */
    private array $connections = [];

    /** @var array<int, array<int, \Closure>> the callbacks that undo uncommitted pushes, by connection id and row id */
    private array $pending = [];

    /** Makes check() call $undo if the transaction or savepoint that is open now is rolled back. */
    public function watch(\PDO|callable $connection, ?callable $inTransaction, \Closure $undo): void
    {
        $connection = $connection instanceof \PDO ? $connection : $connection(...);
        if (!self::mayRollBack($connection, $inTransaction)) {
            return;
        }
        $id = ++self::$lastId;
        self::query($connection, self::CREATE);
        self::query($connection, "INSERT INTO jobqueue_test_pushes VALUES ($id)");
        // A mocked connection stores no row, which must not look like a rollback later.
        if (self::query($connection, "SELECT id FROM jobqueue_test_pushes WHERE id = $id")) {
            $this->connections[spl_object_id($connection)] = [$connection, $inTransaction];
            $this->pending[spl_object_id($connection)][$id] = $undo;
        }
    }

    /** Undoes the pushes that have been rolled back, the latest first. */
    public function check(): void
    {
        $rolledBack = [];
        foreach (array_keys($this->connections) as $connectionId) {
            $rolledBack += $this->takeRolledBack($connectionId);
            if ($this->pending[$connectionId] && $this->closeIfAbandoned($connectionId)) {
                $rolledBack += $this->pending[$connectionId];
                $this->pending[$connectionId] = [];
            }
            if (!$this->pending[$connectionId]) {
                unset($this->connections[$connectionId], $this->pending[$connectionId]);
            }
        }
        krsort($rolledBack);
        foreach ($rolledBack as $undo) {
            $undo();
        }
    }

    /**
     * Removes the pushes whose row is gone from $pending, and returns their callbacks by row id. If the transaction has
     * ended, the other pushes were committed, and are no longer watched.
     *
     * @return array<int, \Closure>
     */
    private function takeRolledBack(int $connectionId): array
    {
        [$connection, $inTransaction] = $this->connections[$connectionId];
        try {
            self::query($connection, self::CREATE); // A rollback may have removed the table.
            $existingRows = array_flip(self::query($connection, 'SELECT id FROM jobqueue_test_pushes'));
        } catch (\Exception) {
            return []; // For example, PostgreSQL refuses queries between an error and the rollback.
        }
        $pushes = $this->pending[$connectionId];
        $this->pending[$connectionId] = self::mayRollBack($connection, $inTransaction)
            ? array_intersect_key($pushes, $existingRows)
            : [];

        return array_diff_key($pushes, $existingRows);
    }

    /**
     * Closes a PDO that the application has dropped in the middle of a transaction, and returns whether it did. In
     * production PHP would destroy that PDO and roll back, but here $connections keeps it alive.
     */
    private function closeIfAbandoned(int $connectionId): bool
    {
        [$connection, $inTransaction] = $this->connections[$connectionId];
        if (!($connection instanceof \PDO) || !$connection->inTransaction()) {
            return false;
        }

        // Drops this object's references, and restores them if the PDO survives.
        $reference = \WeakReference::create($connection);
        unset($connection, $this->connections[$connectionId]);
        $connection = $reference->get();
        if ($connection) {
            $this->connections[$connectionId] = [$connection, $inTransaction];
        }

        return !$connection;
    }

    /** Returns whether a transaction is open, or true if that cannot be determined. */
    private static function mayRollBack(\PDO|\Closure $connection, ?callable $inTransaction): bool
    {
        if ($inTransaction) {
            return $inTransaction() !== false;
        }
        if ($connection instanceof \Closure) {
            return true;
        }

        return match ($connection->getAttribute(\PDO::ATTR_DRIVER_NAME)) {
            'sqlite' => true, // Before PHP 8.4, inTransaction() misses the statement BEGIN.
            'mysql' => $connection->inTransaction() || !$connection->getAttribute(\PDO::ATTR_AUTOCOMMIT),
            'pgsql' => $connection->inTransaction(),
            default => false, // a mock
        };
    }

    /** @return array<int|string> the first column of the result */
    private static function query(\PDO|\Closure $connection, string $sql): array
    {
        if ($connection instanceof \Closure) {
            $rows = $connection($sql, []);
        } else {
            $result = $connection->query($sql) ?: throw new \RuntimeException("The statement failed: $sql");
            $rows = $result->fetchAll(\PDO::FETCH_NUM);
        }

        /** @var array<array<int|string>> $rows */
        return array_column(array_map(array_values(...), $rows), 0);
    }
}
