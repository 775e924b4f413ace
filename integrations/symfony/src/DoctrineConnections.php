<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Connection;
use Doctrine\Persistence\ConnectionRegistry;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Exception\RuntimeException;

/**
 * Keeps the application's Doctrine connections from being shared by processes, and its transactions from being shared by messages.
 *
 * @internal
 */
final class DoctrineConnections
{
    /** @param ConnectionRegistry|null $registry null if the application does not use Doctrine */
    public function __construct(private readonly ?ConnectionRegistry $registry, private readonly LoggerInterface $logger)
    {
    }

    /**
     * Closes the connections that the application opened while booting. Doctrine reconnects on first use.
     *
     * @throws RuntimeException if closing would discard a transaction
     */
    public function closeBeforeFork(): void
    {
        foreach ($this->connected() as $name => $connection) {
            if ($connection->isTransactionActive()) {
                throw new RuntimeException("jobqueue:work cannot fork during a transaction on the connection \"$name\". Commit it first.");
            }
            $connection->close();
        }
        gc_collect_cycles(); // An unreachable statement keeps its connection open.
    }

    /** @return array<string, int> the depth of nested transactions, by connection name */
    public function transactionLevels(): array
    {
        return array_map(static fn (Connection $connection) => $connection->getTransactionNestingLevel(), $this->connected());
    }

    /**
     * Rolls back and logs transactions that were left open. Later writes would join them and never be committed.
     *
     * @param array<string, int> $keep an earlier result of transactionLevels(); those transactions stay open
     * @return list<string> the names of the connections that had such a transaction
     */
    public function rollBackAbandoned(array $keep = []): array
    {
        $names = [];
        foreach ($this->connected() as $name => $connection) {
            // Without auto-commit, Doctrine always keeps one transaction open.
            $level = max($keep[$name] ?? 0, $connection->isAutoCommit() ? 0 : 1);
            if ($connection->getTransactionNestingLevel() <= $level) {
                continue;
            }
            self::rollBack($connection, times: $connection->getTransactionNestingLevel() - $level);
            $this->logger->error('Rolled back a transaction that was left open on the Doctrine connection "{connection}".', ['connection' => $name]);
            $names[] = $name;
        }

        return $names;
    }

    /** Without auto-commit, Doctrine always keeps a transaction open. This commits it, unless others are nested in it. */
    public function commitImplicit(): void
    {
        foreach ($this->inImplicitTransaction() as $connection) {
            $connection->commit();
        }
    }

    /** The opposite of commitImplicit(). Returns whether there was such a transaction. */
    public function rollBackImplicit(): bool
    {
        $connections = $this->inImplicitTransaction();
        foreach ($connections as $connection) {
            self::rollBack($connection, times: 1);
        }

        return $connections !== [];
    }

    private static function rollBack(Connection $connection, int $times): void
    {
        try {
            for (; $times > 0; $times--) {
                $connection->rollBack();
            }
        } catch (\Exception) {
            $connection->close(); // The database discards the transaction, if it still exists.
        }
    }

    /** @return array<string, Connection> */
    private function inImplicitTransaction(): array
    {
        return array_filter($this->connected(), static fn (Connection $db) => ! $db->isAutoCommit() && $db->getTransactionNestingLevel() === 1);
    }

    /** @return array<string, Connection> by name */
    private function connected(): array
    {
        return array_filter(
            $this->registry?->getConnections() ?? [],
            static fn (object $connection) => $connection instanceof Connection && $connection->isConnected(),
        );
    }
}
