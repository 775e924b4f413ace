<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\NullQueue;

/**
 * Stands in for the connection in Worker::getNextJob(), which raises its events and pops only from queues that are not paused.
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

    public function pop($queue = null)
    {
        $this->popped = true;

        return null;
    }
}
