<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Transport;

use JobQueue\Shared\ConfiguredLimits;
use JobQueue\Symfony\Transport;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;

/**
 * Declares the limits of the setting jobqueue.limits when a worker starts.
 *
 * @internal
 */
final class Limits
{
    private const COMMANDS = ['jobqueue:work', 'messenger:consume'];

    private bool $runsConsumeCommand = false;

    /**
     * @param list<array{
     *     transport: string, group?: string, concurrency?: int, rate?: int, quota?: int, per?: float, weight?: int,
     *     ordered?: bool, name?: string, tag?: string, arg?: string
     * }> $limits
     */
    public function __construct(private readonly Transports $transports, private readonly array $limits) {}

    /** Validates the limits before a worker command runs. */
    public function __invoke(ConsoleCommandEvent $event): void
    {
        $command = $event->getCommand()?->getName();
        if (!extension_loaded('jobqueue') || !in_array($command, self::COMMANDS, true)) {
            return;
        }

        $this->runsConsumeCommand = $command === 'messenger:consume';
        foreach ($this->limits as $index => $limit) {
            try {
                $this->transports->get($limit['transport']);
            } catch (InvalidArgumentException $e) {
                throw new InvalidArgumentException("jobqueue.limits.$index: {$e->getMessage()}");
            }
        }
        $this->declare(array_unique(array_column($this->limits, 'transport')));
    }

    /**
     * Declares the limits when messenger:consume starts. jobqueue:work calls declare() itself instead,
     * because each of its child processes dispatches this event.
     */
    public function onWorkerStarted(WorkerStartedEvent $event): void
    {
        if ($this->runsConsumeCommand) {
            /** @var list<string> $names */
            $names = $event->getWorker()->getMetadata()->getTransportNames();
            $this->declare($names);
        }
    }

    /**
     * Gives each transport's connection all limits of its store, because a pool uses one for all its transports.
     *
     * @param array<string> $names
     */
    public function declare(array $names): void
    {
        foreach (array_filter(array_map($this->transports->find(...), $names)) as $transport) {
            $limits = [];
            foreach ($this->limits as $index => $limit) {
                $limited = $this->transports->get($limit['transport']);
                unset($limit['transport']);
                if ($limited->location === $transport->location) {
                    $limits[$index] = ['queue' => $limited->queue] + $limit;
                }
            }
            try {
                ConfiguredLimits::declare($transport->store, $limits, 'Symfony', Transport::PREFIX);
            } catch (\ValueError $e) {
                throw new InvalidArgumentException($e->getMessage());
            }
        }
    }
}
