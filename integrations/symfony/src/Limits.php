<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Exception\InvalidArgumentException;

/**
 * Saves the configured limits in their stores when a worker starts.
 *
 * @internal
 */
final class Limits
{
    private const COMMANDS = ['jobqueue:work', 'messenger:consume'];

    /** @param list<array{transport: string, group?: string, concurrency?: int, rate?: int, per?: float, weight?: int, ordered?: bool}> $limits */
    public function __construct(private readonly Transports $transports, private readonly array $limits) {}

    public function __invoke(ConsoleCommandEvent $event): void
    {
        foreach (in_array($event->getCommand()?->getName(), self::COMMANDS, true) ? $this->limits : [] as $index => $limit) {
            try {
                $transport = $this->transports->get($limit['transport']);
                unset($limit['transport']);
                $transport->store->limit($transport->queue, ...$limit);
            } catch (\ValueError|InvalidArgumentException $e) {
                throw new InvalidArgumentException("jobqueue.limits.$index: {$e->getMessage()}");
            }
        }
    }
}
