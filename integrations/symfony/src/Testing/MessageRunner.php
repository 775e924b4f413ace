<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Testing;

use JobQueue\Internal\QueueInternals;
use JobQueue\Symfony\Fallback\Fallback;
use JobQueue\Symfony\Transport\Transports;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Worker;

/**
 * Handles the messages of the jobqueue transports in a test's own process. Get it from the container by its class name.
 */
final class MessageRunner
{
    /** @internal */
    public function __construct(
        private readonly Transports $transports,
        private readonly MessageBusInterface $bus,
        private readonly EventDispatcherInterface $events,
        private readonly ?Fallback $fallback,
    ) {}

    /** Handles messages until none is ready. Retries and the failure transport work as in production. */
    public function run(): void
    {
        $transports = [];
        foreach ($this->transports->consumable() as $name) {
            $transports[$name] = $this->transports->find($name) ?? ($this->fallback->transports[$name] ?? null);
        }
        $stop = static function (WorkerRunningEvent $event): void {
            if ($event->isWorkerIdle()) {
                $event->getWorker()->stop();
            }
        };
        $this->events->addListener(WorkerRunningEvent::class, $stop);
        try {
            (new Worker(array_filter($transports), $this->bus, $this->events))->run(['sleep' => 0]);
        } finally {
            $this->events->removeListener(WorkerRunningEvent::class, $stop);
        }
    }

    /**
     * Moves the stores' clocks forward, so that sleeps, timeouts and delays elapse, and then calls run().
     *
     * @throws \JobQueue\QueueException the DSN of a jobqueue transport is not "jobqueue:memory:"
     */
    public function advance(int|float $seconds): void
    {
        foreach ($this->transports->onePerStore() as $transport) {
            QueueInternals::advanceTime($transport->store, $seconds);
        }
        foreach ($this->fallback->transports ?? [] as $transport) {
            $transport->offsetSeconds += $seconds;
        }
        $this->run();
    }
}
