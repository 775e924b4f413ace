<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use JobQueue\Symfony\Doctrine\ConnectHook;

/**
 * A Doctrine middleware that makes PostgreSQL cancel a handler's query if jobqueue:work kills its process, as at a
 * timeout. By default the query runs on and keeps its locks.
 *
 * @internal
 */
final class DisconnectCheck implements Middleware
{
    public function __construct(private readonly WorkerMode $mode) {}

    public function wrap(Driver $driver, mixed ...$arguments): Driver
    {
        return new ConnectHook($driver, function (Connection $connection, ?string $driverName): Connection {
            if ($this->mode->killsChildren && in_array($driverName, ['pdo_pgsql', 'pgsql'], true)) {
                try {
                    $connection->exec('SET client_connection_check_interval = 1000');
                } catch (Driver\Exception) {
                    // The setting needs PostgreSQL 14, and not every operating system supports it.
                }
            }

            return $connection;
        });
    }
}
