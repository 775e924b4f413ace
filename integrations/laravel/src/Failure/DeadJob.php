<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\Job as Base;
use Illuminate\Support\Arr;
use JobQueue\JobInfo;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\RecordedException;

/**
 * A job that jobqueue itself has marked as dead, in the form of a job of Laravel. PoolWorker lets Laravel fail it
 * without running it, so that failed() is called and its batch and locks are updated. A cancelled job only releases its
 * unique lock.
 *
 * @internal
 * @method Fields payload()
 * @phpstan-import-type Fields from Payload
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
        $this->connectionName = Payload::connectionOf($info) ?? $connection;
        $this->queue = $info->queue;
    }

    /**
     * Whether Laravel's fail() has already run for a dead job that was not cancelled. Callers must not fail a job
     * twice, or its batch would count it twice.
     *
     * The store has no flag for this, so it is inferred from the reason of the job's death and from its last attempt.
     *
     * @internal
     */
    public static function wasFailedByLaravel(JobInfo $info): bool
    {
        // Laravel's fail() normally leaves the reason `failed_by_handler`. It also runs when a step times out, crashes
        // or exits on its last try. The store then has another reason, and one of these words in place of the
        // exception's class.
        $stepWasInterrupted = in_array($info->lastError['class'] ?? null, ['timed_out', 'crashed', 'exited'], true);
        if ($info->reason === 'failed_by_handler' || $stepWasInterrupted) {
            return true;
        }

        // With another reason, a job that Laravel has failed ends with a failed attempt that was not retried.
        $lastAttempt = Arr::last($info->history);
        $hasFailed = $info->failures > 0 && $lastAttempt && $lastAttempt['outcome'] === 'failed';
        $wasRetried = isset($lastAttempt['trace']); // The history has a trace only for an attempt that was retried.
        if (!$hasFailed || $wasRetried) {
            return false;
        }

        // Laravel fails a job with an exception, so the attempt normally has that exception's class. The class can be
        // missing if the job was running its undos (see Job::checkUndos()). The reason is then `undo_failed` if one of
        // them failed, or `not_retryable` if the job did not reach one.
        return $lastAttempt['class'] || in_array($info->reason, ['undo_failed', 'not_retryable'], true);
    }

    public function isCancelled(): bool
    {
        return $this->info->reason === 'cancelled';
    }

    /** Unlike jobqueue, Laravel counts a release as an attempt. */
    public function attempts(mixed ...$arguments): int
    {
        return $this->info->failures + $this->info->crashes + $this->info->releases + 1;
    }

    public function getJobId(mixed ...$arguments): string
    {
        return $this->info->id;
    }

    /** Replaces any earlier row in failed_jobs, because the store may report a dead job more than once. */
    public function fail($e = null, mixed ...$arguments)
    {
        $failer = $this->container->make('queue.failer');
        if ($failer instanceof FailedJobTable && !$this->failed) {
            rescue(fn() => $failer->forgetRows([(string) $this->uuid()]));
        }
        try {
            parent::fail($e, ...$arguments);
        } finally {
            $this->container->make(TransactionGuard::class)->afterRecordingFailure();
        }
    }

    /** Laravel stores this in failed_jobs, so it names the dead job. */
    public function getRawBody(mixed ...$arguments): string
    {
        $link = [Job::DEAD_ID_FIELD => $this->info->id, Job::DEAD_QUEUE_FIELD => $this->queue];

        return Payload::encodeFailed(
            $link + (array) json_decode(Payload::envelopeOf($this->info) ?? ''),
            $this->info->id,
        );
    }
}
