<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Execution;

use Illuminate\Cache\ArrayStore;
use Illuminate\Cache\Lock;
use Illuminate\Cache\Repository;
use Illuminate\Contracts\Cache\LockProvider;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use JobQueue\JobInfo;
use JobQueue\Laravel\Job;

/**
 * Keeps a killed job from being locked out by the WithoutOverlapping lock that it has left (rule C18). Laravel's own
 * drivers return such a job only after retry_after, and applications let the lock expire before that.
 *
 * The middleware gets its lock from the cache's lock(), where a macro replaces the random owner with one that names the
 * job and its run. A later run that finds such an owner looks the earlier run up in the job's history:
 *
 * - If a worker saw its process end, the lock is released. That names the owner, so another job's lock stays.
 * - Otherwise its handler may still be running, and the job is postponed until retry_after has passed.
 *
 * The history does not number the runs. The owner therefore says when the run started, and when the newest entry ended
 * at that time. The run's own entry is the next one, unless it has none because its lease was lost early.
 *
 * @internal
 */
final class OverlapLocks
{
    /** The outcomes that are stored only when the run's process is gone, or is killing itself. */
    private const PROCESS_ENDED = ['crashed', 'exited', 'timed_out', 'stopped'];

    /** How far the worker's and the handler's estimates of a run's start may differ. A lost lease takes longer. */
    private const START_TOLERANCE_MS = 1000;

    /** The job that is running in this process. */
    public static ?Job $runningJob = null;

    private function __construct(private readonly Job $job, private readonly LockProvider $store) {}

    public static function register(): void
    {
        if (Repository::hasMacro('lock')) {
            return;
        }
        $lock = self::lock(...);
        Repository::macro('lock', function (mixed ...$arguments) use ($lock): mixed {
            // The frames are this closure, macroCall(), __call() and the caller of lock().
            $caller = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT, 4)[3] ?? [];

            return $lock($this->getStore(), $caller, $arguments);
        });
    }

    /**
     * @param array{object?: object, args?: array<mixed>} $caller
     * @param array<mixed> $arguments
     */
    private static function lock(object $store, array $caller, array $arguments): mixed
    {
        $job = self::$runningJob;
        $isJobsMiddleware =
            $job &&
            ($caller['object'] ?? null) instanceof WithoutOverlapping &&
            self::isCommandOf($job, $caller['args'][0] ?? null);

        // A subclass of the middleware may choose an owner of its own.
        $createLock =
            $isJobsMiddleware && array_keys($arguments) === [0, 1] && $store instanceof LockProvider
                ? (new self($job, $store))->lockForRun(...)
                : [$store, 'lock'];

        // @phpstan-ignore callable.nonCallable (the repository does not check that either)
        return $createLock(...$arguments);
    }

    /** False for a job that the running one dispatches synchronously. */
    private static function isCommandOf(Job $job, mixed $command): bool
    {
        return is_object($command) && isset($command->job)
            ? $command->job === $job
            : get_debug_type($command) === ($job->payload()['data']['commandName'] ?? null);
    }

    /** @param int $seconds */
    private function lockForRun(string $name, mixed $seconds): mixed
    {
        $startedAt = $this->storeTimeMs() - (int) ($this->job->elapsedSeconds() * 1000);
        $history = $this->readHistory();
        $newest = Arr::last($history ?? []);
        $historyEnd = $newest ? self::toMs($newest['ended']) : ($history === null ? $startedAt : 0);
        $owner = "{$this->ownerPrefix()}$startedAt:$historyEnd:" . Str::random();
        $lock = $this->store->lock($name, $seconds, $owner);

        $holder = $this->job->native()->fence > 1 ? self::holderOf($lock) : '';
        // The lock of the null cache names its own owner as the holder.
        $isOfEarlierRun = $holder !== $owner && str_starts_with($holder, $this->ownerPrefix());
        $wait = $isOfEarlierRun ? $this->recover($name, $holder, $history ?? []) : 0;
        if ($wait <= 0) {
            return $lock;
        }
        $this->job->postpone($wait);

        // The real lock could become free at this moment, and the job would then run although it is postponed.
        $alwaysLocked = new ArrayStore();
        $alwaysLocked->lock($name)->get();

        return $alwaysLocked->lock($name);
    }

    /**
     * Releases the lock of an earlier run if its process has ended. Otherwise returns the seconds to wait for it.
     *
     * @param list<array{started: \DateTimeImmutable, ended: \DateTimeImmutable, outcome: ?string, ...}> $history
     */
    private function recover(string $name, string $holder, array $history): float
    {
        [$startedAt, $historyEnd] = array_map(intval(...), explode(':', Str::after($holder, $this->ownerPrefix())));
        $entry = Arr::first($history, static fn(array $entry) => self::toMs($entry['ended']) > $historyEnd);
        if (
            $entry &&
            in_array($entry['outcome'], self::PROCESS_ENDED, true) &&
            self::toMs($entry['started']) <= $startedAt + self::START_TOLERANCE_MS
        ) {
            $this->store->restoreLock($name, $holder)->release();

            return 0;
        }

        return $this->job->driver()->retryAfter - ($this->storeTimeMs() - $startedAt) / 1000;
    }

    /**
     * Returns null if the store cannot provide it.
     *
     * @return list<array{started: \DateTimeImmutable, ended: \DateTimeImmutable, outcome: ?string, ...}>|null
     */
    private function readHistory(): ?array
    {
        if ($this->job->native()->fence === 1) {
            return [];
        }
        /** @var JobInfo|null $info */
        $info = rescue(fn() => $this->job->driver()->native()->find($this->job->getJobId()), report: false);

        return $info?->history;
    }

    /** The digest keeps an id with a colon from looking like another job's. */
    private function ownerPrefix(): string
    {
        return 'jobqueue:' . hash('xxh128', $this->job->getJobId()) . ':';
    }

    /** Returns "" if the lock is free. */
    private static function holderOf(object $lock): string
    {
        $holder = $lock instanceof Lock ? (fn() => $this->getCurrentOwner())->call($lock) : null;

        return is_string($holder) ? $holder : '';
    }

    private function storeTimeMs(): int
    {
        return self::toMs($this->job->native()->enqueuedAt) + (int) ($this->job->native()->age() * 1000);
    }

    private static function toMs(\DateTimeImmutable $time): int
    {
        return (int) $time->format('Uv');
    }
}
