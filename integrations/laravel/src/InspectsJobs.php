<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Jobs\InspectedJob;
use Illuminate\Support\Collection;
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
    public function size($queue = null, ...$arguments): int
    {
        return $this->native()->stats($this->getQueue($queue), minutes: 0)->backlog;
    }

    public function pendingSize($queue = null, ...$arguments): int
    {
        $stats = $this->native()->stats($this->getQueue($queue), minutes: 0);

        return $stats->ready + $stats->blocked;
    }

    public function delayedSize($queue = null, ...$arguments): int
    {
        return $this->native()->stats($this->getQueue($queue), minutes: 0)->delayed;
    }

    public function reservedSize($queue = null, ...$arguments): int
    {
        return $this->native()->stats($this->getQueue($queue), minutes: 0)->reserved;
    }

    public function creationTimeOfOldestPendingJob($queue = null, ...$arguments): ?int
    {
        $age = $this->native()->stats($this->getQueue($queue), minutes: 0)->oldestReadyAge;

        return $age === null ? null : $this->currentTime() - (int) $age;
    }

    public function totalSize(...$arguments): int
    {
        return $this->statsOfAllQueues()->sum('backlog');
    }

    public function totalPendingSize(...$arguments): int
    {
        return $this->statsOfAllQueues()->sum(static fn($stats) => $stats->ready + $stats->blocked);
    }

    public function totalDelayedSize(...$arguments): int
    {
        return $this->statsOfAllQueues()->sum('delayed');
    }

    public function totalReservedSize(...$arguments): int
    {
        return $this->statsOfAllQueues()->sum('reserved');
    }

    public function pendingJobs($queue = null, ...$arguments): Collection
    {
        return $this->inspect([$this->getQueue($queue)], State::Ready)->concat(
            $this->inspect([$this->getQueue($queue)], State::Blocked),
        );
    }

    public function delayedJobs($queue = null, ...$arguments): Collection
    {
        return $this->inspect([$this->getQueue($queue)], State::Delayed);
    }

    public function reservedJobs($queue = null, ...$arguments): Collection
    {
        return $this->inspect([$this->getQueue($queue)], State::Reserved);
    }

    public function allPendingJobs(...$arguments): Collection
    {
        $queues = $this->native()->queues();

        return $this->inspect($queues, State::Ready)->concat($this->inspect($queues, State::Blocked));
    }

    public function allDelayedJobs(...$arguments): Collection
    {
        return $this->inspect($this->native()->queues(), State::Delayed);
    }

    public function allReservedJobs(...$arguments): Collection
    {
        return $this->inspect($this->native()->queues(), State::Reserved);
    }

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
     * @return Collection<int, InspectedJob>
     */
    private function inspect(array $queues, State $state): Collection
    {
        $jobs = new Collection();
        foreach ($queues as $queue) {
            foreach ($this->laravelJobs($queue, $state) as $info) {
                $attempts = $info->failures + $info->crashes + $info->releases + (int) ($state === State::Reserved);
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
