<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware\AbstractConnectionMiddleware;

/**
 * A database connection that runs callbacks after its transaction commits. A rollback, also to a savepoint, discards
 * those that were added since. During a transaction, it is the `current` connection of its TransactionObserver.
 *
 * Doctrine has no such callbacks. StoreConnections needs them to send a message only if the transaction commits.
 *
 * @internal
 */
final class CommitCallbacks extends AbstractConnectionMiddleware
{
    /** @var list<\Closure> */
    public array $callbacks = [];

    /** @var list<\Closure> run in reverse order by a rollback, and discarded by a commit */
    public array $rollbackCallbacks = [];

    /** @var array<string, array{int, int}> the number of callbacks of each kind at each savepoint */
    private array $savepoints = [];

    public function __construct(Connection $connection, private readonly TransactionObserver $owner)
    {
        parent::__construct($connection);
    }

    /** Closing a connection rolls its transaction back. */
    public function __destruct()
    {
        $this->runRollbackCallbacks();
    }

    public function beginTransaction(mixed ...$arguments): void
    {
        parent::beginTransaction(...$arguments);
        $this->owner->lockSqliteStore($this->getNativeConnection());
        $this->owner->current = \WeakReference::create($this);
    }

    public function commit(mixed ...$arguments): void
    {
        $callbacks = $this->endTransaction();
        try {
            parent::commit(...$arguments);
            $this->rollbackCallbacks = [];
        } finally {
            $this->runRollbackCallbacks();
        }
        $error = null;
        foreach ($callbacks as $callback) {
            try {
                $callback();
            } catch (\Throwable $e) {
                $error ??= $e;
            }
        }
        if ($error) {
            throw $error;
        }
    }

    public function rollBack(mixed ...$arguments): void
    {
        $this->endTransaction();
        $this->runRollbackCallbacks();
        parent::rollBack(...$arguments);
    }

    /** These statements are all that Doctrine tells a middleware about its nested transactions. */
    public function exec(string $sql, mixed ...$arguments): int
    {
        $rows = (int) parent::exec($sql, ...$arguments);
        if (preg_match('/^(ROLLBACK TO )?SAVEPOINT (\S+)$/i', $sql, $match)) {
            [, $isRollback, $name] = $match;
            if ($isRollback) {
                [$commitCount, $rollbackCount] = $this->savepoints[$name] ?? [PHP_INT_MAX, PHP_INT_MAX];
                $this->callbacks = array_slice($this->callbacks, 0, $commitCount);
                $this->runRollbackCallbacks(first: $rollbackCount);
            } else {
                $this->savepoints[$name] = [count($this->callbacks), count($this->rollbackCallbacks)];
            }
        }

        return $rows;
    }

    private function runRollbackCallbacks(int $first = 0): void
    {
        foreach (array_reverse(array_splice($this->rollbackCallbacks, $first)) as $callback) {
            $callback();
        }
    }

    /** @return list<\Closure> */
    private function endTransaction(): array
    {
        $callbacks = $this->callbacks;
        $this->callbacks = [];
        $this->savepoints = [];
        $this->owner->current = null;

        return $callbacks;
    }
}
