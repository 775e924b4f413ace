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
        if (!isset($info->lastError['class'])) {
            RecordedException::applyTrace($this->error, $info->lastError);
        }
        $this->container = $container;
        $this->connectionName = $connection;
        $this->queue = $info->queue;
    }

    /** @internal Whether Laravel has already updated the batch and the locks of a dead job. */
    public static function wasFailedByLaravel(JobInfo $info): bool
    {
        // When the last try of a step is interrupted, Laravel fails the job, but the store records the interruption.
        $stepWasInterrupted = in_array($info->lastError['class'] ?? null, ['timed_out', 'crashed', 'exited'], true);
        if ($info->reason === 'failed_by_handler' || $stepWasInterrupted) {
            return true;
        }

        // The reason is `cancelled` also if Laravel failed the job after the cancel request, so the history decides.
        $last = last($info->history);
        $hasFailed = $info->failures > 0 && ($last['outcome'] ?? null) === 'failed';
        $wasRetried = isset($last['trace']); // The history has a trace only for an attempt that was retried.
        if (!$hasFailed || $wasRetried) {
            return false;
        }

        // Laravel's failures have an exception class. Those from Job::checkUndos() may have only a reason.
        return $last['class'] || in_array($info->reason, ['cancelled', 'undo_failed', 'not_retryable'], true);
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
