<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\QueueException;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Exception\InvalidArgumentException;

/**
 * Saves the concurrency and rate limits of the setting jobqueue.limits when a worker starts. They are kept in the
 * store, next to the jobs, so that they apply to all workers together.
 *
 * @internal
 */
final class Limits
{
    private const COMMANDS = ['jobqueue:work', 'messenger:consume'];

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

    public function __invoke(ConsoleCommandEvent $event): void
    {
        $command = $event->getCommand()?->getName();
        if (!extension_loaded('jobqueue') || !in_array($command, self::COMMANDS, true)) {
            return;
        }

        while (true) {
            try {
                $this->save();

                return;
            } catch (QueueException $e) {
                // A pool waits for a store that is down, whereas messenger:consume ends.
                if ($command !== 'jobqueue:work' || !$e->isRetryable()) {
                    throw $e;
                }
                $this->logger->error('Cannot save the limits yet: {error}', ['error' => $e->getMessage()]);
                sleep(1);
            }
        }
    }

    private function save(): void
    {
        foreach ($this->limits as $index => $limit) {
            try {
                $transport = $this->transports->get($limit['transport']);
                unset($limit['transport']);
                $transport->store->limit($transport->queue, ...$limit);
            } catch (\ValueError | InvalidArgumentException $e) {
                throw new InvalidArgumentException("jobqueue.limits.$index: {$e->getMessage()}");
            }
        }
    }
}
