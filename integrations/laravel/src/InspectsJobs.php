<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Jobs\InspectedJob;
use Illuminate\Support\Collection;
use JobQueue\JobInfo;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\State;

/**
 * The counting and listing methods of Laravel's queue drivers. The lists need Laravel 13.
 * `minutes: 0` skips the per-minute metrics.
 *
 * Laravel's "pending" covers two of jobqueue's states: ready, and blocked by a concurrency or rate limit.
 *
 * @internal
 */
trait InspectsJobs
{
    public function size($queue = null, mixed ...$arguments): int
    {
        return $this->native()->stats($this->getQueue($queue), minutes: 0)->backlog;
    }

    /** @param \UnitEnum|string|null $queue */
    public function pendingSize($queue = null, mixed ...$arguments): int
    {
        $stats = $this->native()->stats($this->getQueue($queue), minutes: 0);

        return $stats->ready + $stats->blocked;
    }

    /** @param \UnitEnum|string|null $queue */
    public function delayedSize($queue = null, mixed ...$arguments): int
    {
        return $this->native()->stats($this->getQueue($queue), minutes: 0)->delayed;
    }

    /** @param \UnitEnum|string|null $queue */
    public function reservedSize($queue = null, mixed ...$arguments): int
    {
        return $this->native()->stats($this->getQueue($queue), minutes: 0)->reserved;
    }

    /** @param \UnitEnum|string|null $queue */
    public function creationTimeOfOldestPendingJob($queue = null, mixed ...$arguments): ?int
    {
        $age = $this->native()->stats($this->getQueue($queue), minutes: 0)->oldestReadyAge;

        return $age === null ? null : $this->currentTime() - (int) $age;
    }

    public function totalSize(mixed ...$arguments): int
    {
        return $this->statsOfAllQueues()->sum(static fn($stats) => $stats->backlog);
    }

    public function totalPendingSize(mixed ...$arguments): int
    {
        return $this->statsOfAllQueues()->sum(static fn($stats) => $stats->ready + $stats->blocked);
    }

    public function totalDelayedSize(mixed ...$arguments): int
    {
        return $this->statsOfAllQueues()->sum(static fn($stats) => $stats->delayed);
    }

    public function totalReservedSize(mixed ...$arguments): int
    {
        return $this->statsOfAllQueues()->sum(static fn($stats) => $stats->reserved);
    }

    /**
     * @param \UnitEnum|string|null $queue
     * @return Collection<int, object>
     */
    public function pendingJobs($queue = null, mixed ...$arguments): Collection
    {
        return $this->inspect([$this->getQueue($queue)], State::Ready)->concat(
            $this->inspect([$this->getQueue($queue)], State::Blocked),
        );
    }

    /**
     * @param \UnitEnum|string|null $queue
     * @return Collection<int, object>
     */
    public function delayedJobs($queue = null, mixed ...$arguments): Collection
    {
        return $this->inspect([$this->getQueue($queue)], State::Delayed);
    }

    /**
     * @param \UnitEnum|string|null $queue
     * @return Collection<int, object>
     */
    public function reservedJobs($queue = null, mixed ...$arguments): Collection
    {
        return $this->inspect([$this->getQueue($queue)], State::Reserved);
    }

    /** @return Collection<int, object> */
    public function allPendingJobs(mixed ...$arguments): Collection
    {
        $queues = $this->native()->queues();

        return $this->inspect($queues, State::Ready)->concat($this->inspect($queues, State::Blocked));
    }

    /** @return Collection<int, object> */
    public function allDelayedJobs(mixed ...$arguments): Collection
    {
        return $this->inspect($this->native()->queues(), State::Delayed);
    }

    /** @return Collection<int, object> */
    public function allReservedJobs(mixed ...$arguments): Collection
    {
        return $this->inspect($this->native()->queues(), State::Reserved);
    }

    /** @return \Generator<JobInfo> */
    private function laravelJobs(string $queue, State $state): \Generator
    {
        $options = ['limit' => 1000];
        do {
            $page = $this->native()->jobs($queue, $state, ...$options);
            foreach ($page as $info) {
                if (str_starts_with($info->name, self::PREFIX)) {
                    yield $info;
                }
                $options['after'] = $info->cursor;
            }
        } while ($page);
    }

    /**
     * @param list<string> $queues
     * @return Collection<int, object> of InspectedJob
     */
    private function inspect(array $queues, State $state): Collection
    {
        $jobs = new Collection();
        foreach ($queues as $queue) {
            foreach ($this->laravelJobs($queue, $state) as $info) {
                $attempts = $info->failures + $info->crashes + $info->releases + (int) ($state === State::Reserved);
                // @phpstan-ignore class.notFound (since Laravel 13)
                $jobs->push(InspectedJob::fromPayload(Payload::envelopeOf($info), $attempts, $queue));
            }
        }

        return $jobs;
    }

    /** @return Collection<int, \JobQueue\Stats> */
    private function statsOfAllQueues(): Collection
    {
        $store = $this->native();

        return collect($store->queues())->map(static fn(string $queue) => $store->stats($queue, minutes: 0));
    }
}
