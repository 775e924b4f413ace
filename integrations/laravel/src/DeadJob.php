<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\Job as Base;
use JobQueue\JobInfo;
use JobQueue\RecordedException;

/**
 * A job that jobqueue itself has marked as dead (permanently failed or cancelled), in the form of a job of Laravel.
 * PoolWorker lets Laravel fail it without running it, so that failed() is called and its batch and locks are updated.
 *
 * @internal
 */
final class DeadJob extends Base implements JobContract
{
    public readonly \RuntimeException $error;

    public function __construct(
        Container $container,
        public readonly JobInfo $info,
        string $connection,
        ?\Throwable $cause,
    ) {
        $this->error = new \RuntimeException("The job was removed from its queue: $info->reason.", 0, $cause);
        // A timeout or crash has no exception of its own, so this one shows where the job was at the time.
        if (!isset($info->lastError['class'])) {
            RecordedException::applyTrace($this->error, $info->lastError);
        }
        $this->container = $container;
        $this->connectionName = $connection;
        $this->queue = $info->queue;
    }

    /**
     * Whether Laravel's fail() has already run for a dead job, and has updated its batch and locks. The store has no
     * flag for that, so it is inferred from the reason of the job's death and from its last attempt.
     *
     * @internal
     */
    public static function wasFailedByLaravel(JobInfo $info): bool
    {
        // `failed_by_handler` is the usual reason after Laravel's fail(). But if a step (see HasSteps) was interrupted
        // on its last try, the store records the kind of interruption, which also replaces the exception's class.
        $stepWasInterrupted = in_array($info->lastError['class'] ?? null, ['timed_out', 'crashed', 'exited'], true);
        if ($info->reason === 'failed_by_handler' || $stepWasInterrupted) {
            return true;
        }

        // Other reasons are ambiguous. For example, a job is `cancelled` also if Laravel failed it after the cancel
        // request. Laravel can have failed the job only if its last attempt ended in a failure that was not retried.
        $lastAttempt = last($info->history);
        $hasFailed = $info->failures > 0 && ($lastAttempt['outcome'] ?? null) === 'failed';
        $wasRetried = isset($lastAttempt['trace']); // The history has a trace only for an attempt that was retried.
        if (!$hasFailed || $wasRetried) {
            return false;
        }

        // Such a failure normally has an exception class. It may have only one of these reasons if Laravel failed the
        // job after reversing its steps, or trying to (see Job::checkUndos()).
        return $lastAttempt['class'] || in_array($info->reason, ['cancelled', 'undo_failed', 'not_retryable'], true);
    }

    /** Unlike jobqueue, Laravel counts a release as an attempt. */
    public function attempts(...$arguments): int
    {
        return $this->info->failures + $this->info->crashes + $this->info->releases + 1;
    }

    public function getJobId(...$arguments): string
    {
        return $this->info->id;
    }

    public function getRawBody(...$arguments): string
    {
        return (string) Payload::envelopeOf($this->info);
    }
}
