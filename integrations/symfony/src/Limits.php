<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\QueueException;
use JobQueue\Shared\ConfiguredLimits;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;

/**
 * Saves the concurrency and rate limits of the setting jobqueue.limits when a worker starts. They are kept in the
 * store, next to the jobs, so that they apply to all workers together.
 *
 * @internal
 */
final class Limits
{
    private const COMMANDS = ['jobqueue:work', 'messenger:consume'];

    /** Saved with each limit, so that removeUnlisted() can tell it from the limits that an operator has set. */
    private const NOTE = "from Symfony's configuration";

    private bool $runsConsumeCommand = false;

    /**
     * @param list<array{
     *     transport: string, group?: string, concurrency?: int, rate?: int, per?: float, weight?: int, ordered?: bool,
     *     name?: string, tag?: string, arg?: string
     * }> $limits
     */
    public function __construct(
        private readonly Transports $transports,
        private readonly array $limits,
        private readonly LoggerInterface $logger,
    ) {}

    /** Saves the limits before a worker command runs. */
    public function __invoke(ConsoleCommandEvent $event): void
    {
        $command = $event->getCommand()?->getName();
        if (!extension_loaded('jobqueue') || !in_array($command, self::COMMANDS, true)) {
            return;
        }

        $this->runsConsumeCommand = $command === 'messenger:consume';

        while (true) {
            try {
                $this->save();

                return;
            } catch (QueueException $e) {
                // jobqueue:work waits for a store that is down, whereas messenger:consume ends.
                if ($command !== 'jobqueue:work' || !$e->isRetryable()) {
                    throw $e;
                }
                $this->logger->error('Cannot save the limits yet: {error}', ['error' => $e->getMessage()]);
                sleep(1);
            }
        }
    }

    /**
     * Removes outdated limits when messenger:consume starts. jobqueue:work calls removeUnlisted() itself instead,
     * because each of its child processes dispatches this event.
     */
    public function onWorkerStarted(WorkerStartedEvent $event): void
    {
        if ($this->runsConsumeCommand) {
            /** @var list<string> $names */
            $names = $event->getWorker()->getMetadata()->getTransportNames();
            $this->removeUnlisted($names);
        }
    }

    /**
     * Removes the limits that the setting no longer lists.
     *
     * @param list<string> $names the transports that the worker consumes
     */
    public function removeUnlisted(array $names): void
    {
        foreach (array_filter(array_map($this->transports->find(...), $names)) as $transport) {
            $configured = array_filter($this->limits, function (array $limit) use ($transport): bool {
                $limited = $this->transports->get($limit['transport']);

                return $limited->location === $transport->location && $limited->queue === $transport->queue;
            });
            ConfiguredLimits::removeUnlisted($transport->store, $transport->queue, self::NOTE, $configured);
        }
    }

    private function save(): void
    {
        foreach ($this->limits as $index => $limit) {
            try {
                $transport = $this->transports->get($limit['transport']);
                unset($limit['transport']);
                ConfiguredLimits::checkName($limit['name'] ?? null, Transport::PREFIX);
                $transport->store->limit($transport->queue, ...$limit + ['note' => self::NOTE]);
            } catch (\ValueError | InvalidArgumentException $e) {
                throw new InvalidArgumentException("jobqueue.limits.$index: {$e->getMessage()}");
            }
        }
    }
}
