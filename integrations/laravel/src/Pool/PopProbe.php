<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Pool;

use Illuminate\Queue\NullQueue;

/**
 * A fake queue connection with which PoolWorker asks Laravel whether a job may start. The job itself comes from the
 * extension.
 *
 * Laravel has no public method for that question, and its checks differ between versions. PoolWorker therefore passes
 * this object to Worker::getNextJob(), which raises Laravel's events and pops only from queues that are not paused.
 *
 * @internal
 */
final class PopProbe extends NullQueue
{
    /** Whether Laravel was willing to take a job from any queue. */
    public bool $popped = false;

    public function __construct(string $connectionName)
    {
        $this->connectionName = $connectionName;
    }

    public function pop($queue = null, mixed ...$arguments)
    {
        $this->popped = true;

        return null;
    }
}
