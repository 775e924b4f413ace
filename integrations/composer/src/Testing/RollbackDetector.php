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

    /** @var array<int, array{\PDO|\Closure, ?callable}> the arguments of using(), by object id */
    private array $connections = [];

    /** @var array<int, array<int, \Closure>> by connection and row, what undoes each uncommitted push */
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
        // A stub in place of the connection stores nothing.
        if (self::query($connection, "SELECT id FROM jobqueue_test_pushes WHERE id = $id")) {
            $this->connections[spl_object_id($connection)] = [$connection, $inTransaction];
            $this->pending[spl_object_id($connection)][$id] = $undo;
        }
    }

    /** Undoes the pushes that have been rolled back, the latest first. */
    public function check(): void
    {
        $rolledBack = [];
        foreach (array_keys($this->connections) as $key) {
            $rolledBack += $this->takeRolledBack($key);
            if ($this->pending[$key] && $this->closeIfAbandoned($key)) {
                $rolledBack += $this->pending[$key];
                $this->pending[$key] = [];
            }
            if (!$this->pending[$key]) {
                unset($this->connections[$key], $this->pending[$key]);
            }
        }
        krsort($rolledBack);
        foreach ($rolledBack as $undo) {
            $undo();
        }
    }

    /** @return array<int, \Closure> */
    private function takeRolledBack(int $key): array
    {
        [$connection, $inTransaction] = $this->connections[$key];
        try {
            self::query($connection, self::CREATE); // A rollback may have removed the table.
            $kept = array_flip(self::query($connection, 'SELECT id FROM jobqueue_test_pushes'));
        } catch (\Exception) {
            return []; // For example, PostgreSQL refuses queries between an error and the rollback.
        }
        $pushes = $this->pending[$key];
        $this->pending[$key] = self::mayRollBack($connection, $inTransaction)
            ? array_intersect_key($pushes, $kept)
            : [];

        return array_diff_key($pushes, $kept);
    }

    /** Returns true if only this object kept a PDO with an open transaction alive. PHP has then rolled it back. */
    private function closeIfAbandoned(int $key): bool
    {
        [$connection, $inTransaction] = $this->connections[$key];
        if (!($connection instanceof \PDO) || !$connection->inTransaction()) {
            return false;
        }

        // Drops this object's references, and restores them if the PDO survives.
        $reference = \WeakReference::create($connection);
        unset($connection, $this->connections[$key]);
        $connection = $reference->get();
        if ($connection) {
            $this->connections[$key] = [$connection, $inTransaction];
        }

        return !$connection;
    }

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
