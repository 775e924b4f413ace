<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Container\Container;
use Illuminate\Support\Arr;
use JobQueue\Job as Native;
use JobQueue\JobInfo;
use JobQueue\JobUndone;
use JobQueue\Laravel\Queue;
use JobQueue\RecordedException;

/**
 * The failure of a job that will not be retried. It controls what Laravel's failed-job driver records.
 *
 * If the job was cancelled while it ran, Laravel is not told of the failure, which would cancel the job's batch.
 *
 * @internal
 */
final class PermanentFailure
{
    public readonly bool $isCancellation;

    /** Null if the job could not be read from the store. */
    private readonly ?JobInfo $info;

    private bool $usesFailedJobTable = false;

    public function __construct(
        private readonly Container $container,
        private readonly Queue $driver,
        private readonly Native $native,
        public readonly \Throwable $error,
    ) {
        // The store is asked because $native->isCancelled() may be a second behind.
        $this->info = rescue(fn() => $driver->native()->find($native->id));
        $this->isCancellation =
            $error instanceof JobUndone ? $error->reason === 'cancelled' : (bool) $this->info?->cancel;
    }

    /**
     * Calls Laravel's fail(), which calls delete() and the job's failed(), and dispatches JobFailed. For that call, the
     * failed-job driver is replaced if it must mask secrets in the exception.
     */
    public function record(\Closure $laravelFail): void
    {
        $failer = $this->container->make('queue.failer');
        $this->usesFailedJobTable = $failer instanceof FailedJobTable;
        $masked = MaskedException::of($this->error, $this->native);
        try {
            if ($masked) {
                $this->container->instance('queue.failer', new MaskingFailedJobProvider($failer, $masked));
            }
            // failed() or a listener may retry this job before the store has recorded its failure. The queue driver
            // recognizes that case by this id.
            $this->driver->failingId = $this->native->id;
            $laravelFail();
        } finally {
            $this->driver->failingId = null;
            if ($masked) {
                $this->container->instance('queue.failer', $failer);
            }
        }
    }

    /**
     * Whether the job must also stay in the store. A cancelled job has no other record, and the failed-job driver
     * FailedJobTable keeps every job there for its history. The latter is known once record() has begun.
     */
    public function keepsJobInStore(): bool
    {
        return $this->usesFailedJobTable || $this->isCancellation;
    }

    /**
     * If the last attempt ended its process, adds the cause and stack trace to Laravel's "attempted too many times".
     * The exception is changed in place, because Laravel goes on to throw and report it.
     */
    public function addLastError(): void
    {
        $info = $this->info;
        if (!$info) {
            return;
        }
        $last = Arr::last($info->history);
        // A manual retry resets the counters but keeps the history, whose last entry may then be out of date.
        if (
            $info->failures + $info->crashes === 0 ||
            !in_array($last['outcome'] ?? null, ['timed_out', 'crashed', 'exited', 'lease_lost'], true)
        ) {
            return;
        }
        $e = $this->error;
        $cause = $last['message'] ?? $last['outcome'];
        (new \ReflectionProperty($e, 'message'))->setValue($e, "{$e->getMessage()} Last error: $cause");
        // A worker whose lease expired has stored no error, so lastError is that of an older attempt.
        RecordedException::applyTrace($e, $last['outcome'] === 'lease_lost' ? null : $info->lastError);
    }
}
