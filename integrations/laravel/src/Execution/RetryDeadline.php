<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Execution;

use Illuminate\Container\Container;
use Illuminate\Support\InteractsWithTime;
use JobQueue\Job as Native;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Payload\SerializedJob;
use JobQueue\Laravel\Queue;

/**
 * Works out the deadline of a job that has retryUntil().
 *
 * Laravel computes the deadline at the dispatch and writes it into the payload. If an operator retries the failed job a
 * day later in the dashboard, or pushes a copy of it (a rerun), the payload is unchanged, so the job would fail at
 * once. Its first run therefore computes a new deadline, which the cache keeps for later runs.
 *
 * @internal
 */
final class RetryDeadline
{
    use InteractsWithTime;

    /** How long the cache keeps a renewed deadline after it has passed: 30 days. */
    private const KEEP_DEADLINE_SECONDS = 2_592_000;

    private readonly Native $native;

    public function __construct(
        private readonly Container $container,
        private readonly Queue $driver,
        private readonly Job $job,
    ) {
        $this->native = $job->native();
    }

    /**
     * Returns the Unix time that applies, given the one in the payload, or null if there is no deadline any more.
     *
     * @param int $deadline
     * @return int|null
     */
    public function current(mixed $deadline): mixed
    {
        // Each retry by an operator gets a deadline of its own.
        $key = "jobqueue:retry-until:{$this->native->id}:{$this->job->deliveriesBeforeRetry()}";
        if (!$this->isStale($deadline, $key)) {
            return $deadline;
        }

        $cache = $this->container->make('cache.store');
        $newDeadline = (int) $cache->remember(
            $key,
            fn(int $renewed) => max(0, $renewed - $this->currentTime()) + self::KEEP_DEADLINE_SECONDS,
            fn() => $this->renew((int) $deadline),
        );

        return $newDeadline ?: null;
    }

    /**
     * Whether the job must run even after its deadline, because one of its steps has failed, may have been interrupted,
     * or may still have to be reversed.
     */
    public function mayNeedCleanup(): bool
    {
        if (!Job::hasSteps($this->job->payload()['data']['commandName'] ?? null)) {
            return false;
        }
        // A worker has died while it had the job, perhaps in a step.
        if ($this->native->stalls + $this->native->crashes > 0) {
            return true;
        }

        return collect($this->driver->native()->steps($this->native->id))->contains(
            static fn(array $step) => $step['errorClass'] || !empty($step['hasPendingUndo']),
        );
    }

    /**
     * Whether an operator has retried or rerun the job since the deadline in its payload was computed.
     *
     * @param int $deadline
     */
    private function isStale(mixed $deadline, string $cacheKey): bool
    {
        if ($this->job->deliveriesBeforeRetry() !== 0 || Payload::isRerun($this->native)) {
            return true;
        }
        if ($deadline >= $this->currentTime()) {
            return false;
        }

        // deliveriesBeforeRetry() is also 0 for a job that was cancelled before any worker took it, and then retried.
        // Detecting that costs a query, so it is done only once the deadline has passed. A cached deadline shows that
        // an earlier run has detected it.
        return $this->container->make('cache.store')->has($cacheKey) || $this->wasCancelledWhileWaiting();
    }

    private function wasCancelledWhileWaiting(): bool
    {
        $first = $this->driver->native()->find($this->native->id)->history[0] ?? null;

        return $first && $first['outcome'] === 'stopped' && $first['worker'] === null;
    }

    /**
     * Returns a new deadline from the job's retryUntil(), as Laravel's queue:retry does. A job without that method,
     * such as a listener, gets as much time from now as it had from its dispatch.
     */
    private function renew(int $original): int
    {
        $serialized = $this->job->payload()['data']['command'] ?? '';
        // If a model is missing, running the job reports that.
        $command = rescue(fn() => unserialize(SerializedJob::decrypt($serialized)), report: false);
        // A copy of a job was enqueued later than its deadline was computed, so the time in its payload is used.
        $createdAt = Payload::isRerun($this->native) ? $this->job->payload()['createdAt'] ?? null : null;

        if (is_object($command) && method_exists($command, 'retryUntil')) {
            // @phpstan-ignore cast.int (it is a timestamp or null)
            return (int) $this->driver->getJobExpiration($command);
        }

        return $this->currentTime() + $original - ($createdAt ?? $this->native->enqueuedAt->getTimestamp());
    }
}
