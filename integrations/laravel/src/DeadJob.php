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
 * Adapts a job that jobqueue has marked as dead (permanently failed or cancelled) for Laravel's failed-job handling.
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
        // The reason is `cancelled` also if Laravel failed the job after the cancel request. Only a retried attempt has
        // a trace here.
        $last = last($info->history);

        return $info->reason === 'failed_by_handler' ||
            // The error of an interrupted step, which also sets the reason.
            in_array($info->lastError['class'] ?? null, ['timed_out', 'crashed', 'exited'], true) ||
            ($info->failures > 0 &&
                ($last['outcome'] ?? null) === 'failed' &&
                // The errors of Job::checkUndos() may be stored without a class.
                ($last['class'] || in_array($info->reason, ['cancelled', 'undo_failed', 'not_retryable'], true)) &&
                !isset($last['trace']));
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
