<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Psr\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;

/**
 * Drops the WorkerStartedEvent of every turn of a SteppedWorker except the first.
 *
 * @internal
 */
final class StartOnceDispatcher implements EventDispatcherInterface
{
    private bool $started = false;

    public function __construct(private readonly EventDispatcherInterface $events)
    {
    }

    public function dispatch(object $event): object
    {
        if ($event instanceof WorkerStartedEvent) {
            if ($this->started) {
                return $event;
            }
            $this->started = true;
        }

        return $this->events->dispatch($event);
    }
}
