<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;

/**
 * The Doctrine middleware that observes the transactions of one connection. It wraps the connection in a
 * CommitCallbacks, so that the transport can send a message after the commit and a worker can find a transaction that
 * was left open.
 *
 * @internal
 */
final class TransactionObserver implements Middleware
{
    /**
     * The connection while it is in a transaction, and null otherwise. If the reference is set but get() returns null,
     * Doctrine has closed the connection in the middle of a transaction.
     *
     * @var \WeakReference<CommitCallbacks>|null
     */
    public ?\WeakReference $current = null;

    /** Whether the driver supplied the connection inside a transaction, as dama/doctrine-test-bundle does. */
    public bool $inOuterTransaction = false;

    /** @param \Closure(): \Doctrine\DBAL\Connection $connection returns the observed connection */
    public function __construct(private readonly \Closure $connection) {}

    /**
     * Returns the transaction that the application has begun in this process, if any. Without auto-commit, one is
     * always open, and the application need not ever end it.
     */
    public function explicitTransaction(): ?CommitCallbacks
    {
        $transaction = $this->current?->get();

        return $transaction && $transaction->pid === getmypid() && ($this->connection)()->isAutoCommit()
            ? $transaction
            : null;
    }

    /**
     * Takes the write lock for a new transaction if the database is an SQLite file that contains jobqueue's tables. A
     * transaction that reads first would fail with "database is locked" if a worker wrote in between.
     */
    public function lockSqliteStore(mixed $native): void
    {
        $isSqlite =
            $native instanceof \SQLite3 ||
            ($native instanceof \PDO && $native->getAttribute(\PDO::ATTR_DRIVER_NAME) === 'sqlite');
        // Without auto-commit a transaction is always open, so workers would never get the lock.
        if ($isSqlite && !$this->inOuterTransaction && ($this->connection)()->isAutoCommit()) {
            try {
                $native->exec('DELETE FROM jobqueue_queue WHERE 0'); // deletes nothing, but takes the lock
            } catch (\Exception) {
                // If the table does not exist, no lock is needed. If the file is read-only or stays locked, the
                // transaction's first write reports that.
            }
        }
    }

    public function wrap(Driver $driver, mixed ...$arguments): Driver
    {
        return new ConnectHook($driver, function (Connection $connection): Connection {
            $native = $connection->getNativeConnection();
            $this->inOuterTransaction = $native instanceof \PDO && $native->inTransaction();
            $this->current = null;

            return new CommitCallbacks($connection, $this);
        });
    }
}
