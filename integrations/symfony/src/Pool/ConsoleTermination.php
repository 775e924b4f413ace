<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Psr\Log\LoggerInterface;
use Symfony\Component\Console\ConsoleEvents;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;

/**
 * Dispatches console.terminate in a child process, which never returns to the console (rule K7). Libraries send their
 * buffers at this event.
 *
 * @internal
 */
final class ConsoleTermination
{
    public function __construct(
        private readonly EventDispatcherInterface $events,
        private readonly ConsoleTerminateEvent $event,
        private readonly LoggerInterface $logger,
    ) {}

    /** Creates the listeners now, because a deployment may delete the container's files before the child stops. */
    public function loadListeners(): void
    {
        try {
            $this->events->getListeners(ConsoleEvents::TERMINATE);
        } catch (\Throwable) {
            // No message needs these listeners. dispatch() tries again, and reports the error.
        }
    }

    public function dispatch(): void
    {
        try {
            $this->events->dispatch($this->event, ConsoleEvents::TERMINATE);
        } catch (\Throwable $e) {
            $this->logger->error('A listener of console.terminate failed: {error}', [
                'error' => $e->getMessage(),
                'exception' => $e,
            ]);
        }
    }
}
