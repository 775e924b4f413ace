<?php

// SPDX-License-Identifier: MIT
// Runs jobs for InteractsWithJobs and turns their failures into exceptions.

declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\Event;
use JobQueue\Job;
use JobQueue\JobInfo;
use JobQueue\Queue;
use JobQueue\State;
use JobQueue\Worker;

/**
 * A worker records failures in the store and continues. This class reports them to the test.
 *
 * @internal
 */
final class JobRunner
{
    /** The attempt that the current runNext() has started, and the exception that it threw. */
    private ?Job $started = null;
    private ?\Throwable $exception = null;
    /** @var array<string, int> by job id, how often the job had been reserved when this class last saw it */
    private array $seenDeliveries = [];

    public function __construct(private readonly Queue $queue, public readonly Worker $worker)
    {
        $worker->on('job.processing', function (Event $event): void {
            $this->started = $event->job;
        });
        // An exception inside Job::step() comes with job.suspended, because the job then waits to retry that step.
        foreach (['job.exception', 'job.suspended'] as $name) {
            $worker->on($name, function (Event $event): void {
                $error = $event->data['exception'] ?? null;
                $this->exception = $error instanceof \Throwable ? $error : null;
            });
        }
    }

    /**
     * Runs the ready jobs, and yields the number of attempts after each. With $throw, a failed attempt throws.
     *
     * @return \Generator<int>
     */
    public function run(bool $throw): \Generator
    {
        // Earlier deliveries, to other workers or to Queue::reserve(), must not be reported as failures of this run.
        $this->scanForNewDeliveries();
        for ($attempts = 1; ; $attempts++) {
            $this->started = $this->exception = null;
            $ran = $this->worker->runNext($this->queue->queues());
            if ($throw) {
                $this->throwIfFailed();
            }
            if (!$ran) {
                return;
            }
            yield $attempts;
        }
    }

    private function throwIfFailed(): void
    {
        if ($this->started === null) {
            $job = $this->scanForNewDeliveries();
            if ($job) {
                throw new JobFailed($job);
            }

            return;
        }
        $this->seenDeliveries[$this->started->id] = $this->started->deliveries;
        if ($this->exception !== null) {
            throw $this->exception;
        }
        $job = $this->queue->find($this->started->id);
        if ($job !== null && ($job->state === State::Dead || $job->failures > $this->started->failures)) {
            throw new JobFailed($job);
        }
    }

    /**
     * Updates $seenDeliveries for all delayed and dead jobs. Returns the first one that has been reserved since it was
     * last seen, or null.
     *
     * This detects a job that the worker reserved but could not start, for example because it has no handler. No event
     * reports such a job.
     */
    private function scanForNewDeliveries(): ?JobInfo
    {
        $found = null;
        foreach ($this->queue->queues() as $name) {
            foreach ([State::Delayed, State::Dead] as $state) {
                $page = [];
                while ($page = $this->queue->jobs($name, $state, after: $page ? end($page)->cursor : null)) {
                    foreach ($page as $job) {
                        if ($job->deliveries > ($this->seenDeliveries[$job->id] ?? 0)) {
                            $this->seenDeliveries[$job->id] = $job->deliveries;
                            $found ??= $job;
                        }
                    }
                }
            }
        }

        return $found;
    }
}
