<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;

/**
 * The Doctrine middleware that observes the transactions of one connection. It sends no statements.
 *
 * @internal
 */
final class TransactionObserver implements Middleware
{
    /** @var \WeakReference<CommitCallbacks>|null set from begin to commit or rollback. It is empty if Doctrine has closed the connection. */
    public ?\WeakReference $current = null;

    /** Whether the driver supplied the connection inside a transaction, as dama/doctrine-test-bundle does. */
    public bool $inOuterTransaction = false;

    public function wrap(Driver $driver): Driver
    {
        return new class ($driver, $this) extends AbstractDriverMiddleware {
            public function __construct(Driver $driver, private readonly TransactionObserver $owner)
            {
                parent::__construct($driver);
            }

            public function connect(#[\SensitiveParameter] array $params): Connection
            {
                $connection = parent::connect($params);
                $native = $connection->getNativeConnection();
                $this->owner->inOuterTransaction = $native instanceof \PDO && $native->inTransaction();
                $this->owner->current = null;

                return new CommitCallbacks($connection, $this->owner);
            }
        };
    }
}
