<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Driver;
use Doctrine\DBAL\Driver\Connection;
use Doctrine\DBAL\Driver\Middleware;
use Doctrine\DBAL\Driver\Middleware\AbstractDriverMiddleware;

/**
 * The Doctrine middleware of one connection that makes its commits observable.
 *
 * @internal
 */
final class AfterCommit implements Middleware
{
    /** @var \WeakReference<CommitCallbacks>|null Doctrine closes a connection by dropping its reference to it. */
    public ?\WeakReference $current = null;

    public function wrap(Driver $driver): Driver
    {
        return new class ($driver, $this) extends AbstractDriverMiddleware {
            public function __construct(Driver $driver, private readonly AfterCommit $owner)
            {
                parent::__construct($driver);
            }

            public function connect(#[\SensitiveParameter] array $params): Connection
            {
                return new CommitCallbacks(parent::connect($params), $this->owner);
            }
        };
    }
}
