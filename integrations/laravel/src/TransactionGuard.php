<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Container\Container;
use Illuminate\Database\Connection;

/**
 * Fails a job that leaves a database transaction open. Its writes, and those of later jobs, would never be committed.
 *
 * @internal
 */
final class TransactionGuard
{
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
        $levels = array_map(static fn (Connection $connection) => $connection->transactionLevel(), $this->connections());
        try {
            $result = $work();
        } finally {
            $names = $this->rollBackTo($levels);
        }
        if ($names) {
            throw new \LogicException(sprintf(
                'The job returned inside a transaction on [%s], so its writes were rolled back. Call commit() or rollBack() before returning.',
                implode(', ', $names),
            ));
        }

        return $result;
    }

    /**
     * @param array<string, int> $levels the depth of nested transactions to keep, by connection name
     * @return list<string> the names of the connections that were rolled back
     */
    private function rollBackTo(array $levels): array
    {
        $names = [];
        foreach ($this->connections() as $name => $connection) {
            $level = $levels[$name] ?? 0;
            if ($connection->transactionLevel() <= $level) {
                continue;
            }
            try {
                $connection->rollBack($level);
            } catch (\Exception) {
                $connection->disconnect(); // The database discards the transaction, if it still exists.
            }
            $names[] = $name;
        }

        return $names;
    }

    /** @return array<string, Connection> */
    private function connections(): array
    {
        return $this->container->resolved('db') ? $this->container->make('db')->getConnections() : [];
    }
}
