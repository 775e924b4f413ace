<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Doctrine\DBAL\Connection;
use Doctrine\Persistence\ConnectionRegistry;
use Symfony\Component\Console\Exception\RuntimeException;

/**
 * Closes the Doctrine connections that the application opened while booting, so that forked children do not share them.
 * Doctrine reconnects on first use.
 *
 * @internal
 */
final class DoctrineConnections
{
    /** @param ConnectionRegistry|null $registry null if the application does not use Doctrine */
    public function __construct(private readonly ?ConnectionRegistry $registry)
    {
    }

    /** @throws RuntimeException if closing would discard a transaction */
    public function closeBeforeFork(): void
    {
        foreach ($this->registry?->getConnections() ?? [] as $name => $connection) {
            if (! $connection instanceof Connection || ! $connection->isConnected()) {
                continue;
            }
            if ($connection->isTransactionActive()) {
                throw new RuntimeException("jobqueue:work cannot fork during a transaction on the connection \"$name\". Commit it first.");
            }
            $connection->close();
        }
        gc_collect_cycles(); // An unreachable statement keeps its connection open.
    }
}
