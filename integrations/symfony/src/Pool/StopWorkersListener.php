<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\NotFound;
use JobQueue\QueueException;
use JobQueue\Symfony\Transports;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;
use Symfony\Component\Console\Style\SymfonyStyle;

/**
 * Makes messenger:stop-workers reach `jobqueue:work --rolling-restart`, by also writing a restart request to the store
 * (database or Redis server) of each transport.
 *
 * Messenger's own signal, a cache entry, is not enough. A pool of worker processes reads it only when one of them is
 * free, and a new release may keep its cache in another directory.
 *
 * @internal
 */
final class StopWorkersListener
{
    /** The name under which such a pool registers in the store. */
    public const WORKER_NAME = 'jobqueue:work --rolling-restart';

    public function __construct(private readonly Transports $transports, private readonly LoggerInterface $logger) {}

    public function __invoke(ConsoleTerminateEvent $event): void
    {
        if ($event->getCommand()?->getName() !== 'messenger:stop-workers') {
            return;
        }

        $restarted = [];
        foreach ($this->transports->names() as $name) {
            try {
                $transport = $this->transports->find($name);
                if ($transport && !isset($restarted[$transport->storeKey])) {
                    $restarted[$transport->storeKey] = true;
                    $transport->store->restartWorkers(name: self::WORKER_NAME);
                }
            } catch (NotFound) {
                // No such pool is registered in this store. The request is saved anyway, and the pools that consume
                // transports other than jobqueue's read it there.
            } catch (QueueException $e) {
                (new SymfonyStyle($event->getInput(), $event->getOutput()))
                    ->getErrorStyle()
                    ->error("Cannot restart the workers of the transport \"$name\": {$e->getMessage()}");
                $event->setExitCode($event->getExitCode() ?: Command::FAILURE);
            } catch (\Exception $e) {
                // A transport that cannot be created, possibly of another kind, has no workers.
                $this->logger->warning(
                    'Cannot restart the workers of the transport "{name}" through its store: {error}',
                    ['name' => $name, 'error' => $e->getMessage()],
                );
            }
        }
    }
}
