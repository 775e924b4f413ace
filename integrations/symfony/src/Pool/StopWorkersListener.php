<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Symfony\Transports;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;

/**
 * Passes messenger:stop-workers on to the stores that have a pool with --rolling-restart. Messenger's own signal is a cache entry,
 * which a pool reads only when a child is free.
 *
 * @internal
 */
final class StopWorkersListener
{
    /** The name under which such a pool registers in the store. */
    public const WORKER_NAME = 'jobqueue:work --rolling-restart';

    public function __construct(private readonly Transports $transports, private readonly LoggerInterface $logger)
    {
    }

    public function __invoke(ConsoleTerminateEvent $event): void
    {
        $restarted = [];
        foreach ($event->getCommand()?->getName() === 'messenger:stop-workers' ? $this->transports->names() : [] as $name) {
            try {
                $transport = $this->transports->find($name);
                foreach ($transport?->store->workers() ?? [] as $worker) {
                    if (! isset($restarted[$transport->storeKey])
                        && $worker['name'] === self::WORKER_NAME && in_array($transport->queue, $worker['queues'], true)) {
                        $transport->store->restartWorkers();
                        $restarted[$transport->storeKey] = true;
                    }
                }
            } catch (\Exception $e) {
                $this->logger->warning('Cannot restart the workers of the transport "{name}" through its store: {error}', ['name' => $name, 'error' => $e->getMessage()]);
            }
        }
    }
}
