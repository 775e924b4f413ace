<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Container\Container;
use Illuminate\Database\Connection;
use Illuminate\Database\MySqlConnection;

/**
 * Fails a job that leaves a database transaction open. Its writes, and those of later jobs, would never be committed.
 *
 * Without autocommit, any query begins a transaction. The guard commits that one if the job returns, and otherwise rolls it back.
 *
 * @internal
 */
final class TransactionGuard
{
    /** @var array<string, int>|null the depth of nested transactions before the work, by connection name; null unless it is running */
    private ?array $depths = null;

    /** @var list<\Closure> */
    private array $onSuccess = [];

    public function __construct(private readonly Container $container)
    {
    }

    /**
     * Returns the result of $work, and rolls back the transactions that it left open. Older transactions stay open.
     *
     * @throws \LogicException if $work returned and a transaction was rolled back
     */
    public function run(\Closure $work): mixed
    {
        $this->commitWithoutAutocommit(); // A rollback must not include the worker's own writes, such as those to failed_jobs.
        $this->depths = array_map(self::depthOf(...), $this->connections());
        try {
            $result = $work();
            $this->commitWithoutAutocommit();
        } finally {
            $open = $this->openConnections();
            array_walk($open, $this->rollBack(...));
            $this->depths = null;
        }
        if ($open) {
            throw new \LogicException(sprintf(
                'The job returned inside a transaction on [%s], so its writes were rolled back. Call commit() or rollBack() before returning.',
                implode(', ', array_keys($open)),
            ));
        }
        foreach ($this->onSuccess as $callback) {
            $callback();
        }

        return $result;
    }

    /** Whether the running work has begun a transaction and not ended it. */
    public function isInTransaction(): bool
    {
        return $this->openConnections() !== [];
    }

    /**
     * Calls $callback when the work's transaction is committed, or now if there is none. Laravel does not report the commit of a
     * transaction that was begun through PDO, so the callback then runs if the work succeeds.
     */
    public function afterCommit(\Closure $callback): void
    {
        if ($this->isInTransaction()) {
            $this->container->make('db.transactions')
                ->addCallback(fn () => $this->isInTransaction() ? $this->onSuccess[] = $callback : $callback());
        } else {
            $callback();
        }
    }

    private function commitWithoutAutocommit(): void
    {
        foreach ($this->connections() as $connection) {
            if ($connection instanceof MySqlConnection && $connection->transactionLevel() === 0 && self::depthOf($connection) > 0
                && ! $connection->getPdo()->query('SELECT @@autocommit')->fetchColumn()) {
                $connection->getPdo()->commit();
            }
        }
    }

    private function rollBack(Connection $connection, string|int $name): void
    {
        try {
            $connection->transactionLevel() > 0 ? $connection->rollBack($this->depths[$name] ?? 0) : $connection->getPdo()->rollBack();
        } catch (\Exception) {
            $connection->disconnect(); // The database discards the transaction, if it still exists.
        }
    }

    /** @return array<string, Connection> */
    private function openConnections(): array
    {
        return $this->depths === null ? [] : array_filter(
            $this->connections(),
            fn (Connection $connection, $name) => self::depthOf($connection) > ($this->depths[$name] ?? 0),
            ARRAY_FILTER_USE_BOTH,
        );
    }

    /** Also counts a transaction that was begun without Laravel's knowledge. */
    private static function depthOf(Connection $connection): int
    {
        $pdo = $connection->getRawPdo();

        return $connection->transactionLevel() ?: (int) ($pdo instanceof \PDO && $pdo->inTransaction());
    }

    /** @return array<string, Connection> */
    private function connections(): array
    {
        return $this->container->resolved('db') ? $this->container->make('db')->getConnections() : [];
    }
}
