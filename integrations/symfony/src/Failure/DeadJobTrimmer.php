<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\Internal\JobInternals;
use JobQueue\Internal\QueueInternals;
use JobQueue\Job;
use JobQueue\Shared\DeadJobBudget;
use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\Transports;

/**
 * Limits the age (rule F4) and the size (rule F15) of the dead jobs that Messenger would have discarded, for lack of a
 * failure transport.
 *
 * @internal
 */
final class DeadJobTrimmer
{
    private const KEEP_DAYS = 7;

    /** @var array<string, DeadJobBudget|null> by the name of a transport */
    private array $budgets = [];

    public function __construct(private readonly Transports $transports, private readonly FailureRouting $failures) {}

    /** @param array<string> $names the transports of any kind that the worker consumes */
    public function atStart(array $names): void
    {
        foreach ($names as $name) {
            $this->budgetOf($name)?->enforce(failedQueue: null);
        }
    }

    public function beforeFailure(string $name, Transport $transport, Job $job): void
    {
        if ($this->mayDiscard($name, $transport)) {
            JobInternals::expireIfDead($job, self::KEEP_DAYS);
        }
    }

    public function afterFailure(string $name, string $queue): void
    {
        $this->budgetOf($name)?->enforce($queue);
    }

    private function budgetOf(string $name): ?DeadJobBudget
    {
        if (!array_key_exists($name, $this->budgets)) {
            $transport = $this->transports->find($name);
            $applies = $transport && QueueInternals::hasDeadBudget($transport->store);
            $queues = $applies && $this->mayDiscard($name, $transport) ? $this->discardableQueues($transport) : [];
            $this->budgets[$name] =
                $transport && $queues
                    ? new DeadJobBudget(
                        $transport->store,
                        $transport->logger,
                        Transport::PREFIX,
                        $queues,
                        keepDead: self::KEEP_DAYS * 86400,
                    )
                    : null;
        }

        return $this->budgets[$name];
    }

    private function mayDiscard(string $name, Transport $transport): bool
    {
        return !$transport->setsKeepDead && $this->failures->discardsFailuresOf($name);
    }

    /** @return list<string> the queues in the store of $selected, which share one budget */
    private function discardableQueues(Transport $selected): array
    {
        $discardable = $kept = [];
        foreach ($this->transports->names() as $name) {
            try {
                $transport = $this->transports->find($name);
            } catch (\Exception) {
                continue; // This worker may lack the settings of a transport that it does not consume.
            }
            if (!$transport || $transport->database !== $selected->database) {
                continue;
            }
            if (!$this->mayDiscard($name, $transport)) {
                $kept[] = $transport->queue;
            } elseif ($transport->location === $selected->location) {
                $discardable[] = $transport->queue;
            }
        }

        // Two transports may name the same queue.
        return array_values(array_diff($discardable, $kept));
    }
}
