<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Jobs\Job as Base;
use Illuminate\Queue\TimeoutExceededException;
use JobQueue\Job as Native;
use JobQueue\LeaseLost;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\State;

/** A reserved job. The first call of release(), delete() or fail() settles it: that outcome is stored, and later ones are ignored. */
final class Job extends Base implements JobContract
{
    private readonly int $reservedAtNs;
    private bool $settled = false;

    /** Whether this attempt has left a dead job that only a retry or a deletion can remove. */
    private bool $leftDeadJob = false;

    /** Set while the job runs, until it times out. */
    private ?TransactionGuard $guard = null;

    /** The call of fail() that the job has made inside a transaction. It runs when the job has ended. */
    private ?\Closure $postponedFailure = null;

    private ?\Throwable $failure = null;
    private ?array $decoded = null;

    /**
     * @param bool $previousAttempt true if this object stands for the job's previous attempt, whose timeout is being reported late
     * @param bool $settlesAtOnce false in jobqueue:work, which stores the outcome when the job has ended
     */
    public function __construct(
        Container $container,
        private readonly Queue $driver,
        private readonly Native $native,
        private readonly bool $previousAttempt = false,
        private readonly bool $settlesAtOnce = false,
    ) {
        $this->container = $container;
        $this->connectionName = $driver->getConnectionName();
        $this->queue = $native->queue;
        $this->reservedAtNs = hrtime(true);
    }

    /** The extension's job, for progress(), isCancelled() and the like. Do not call its release(), delete() or fail(). */
    public function native(): Native
    {
        return $this->native;
    }

    public function fire()
    {
        $this->driver->tracing ? WorkerTracing::run($this->native, $this->attempts(), $this->fireGuarded(...)) : $this->fireGuarded();
    }

    private function fireGuarded(): void
    {
        $this->guard = new TransactionGuard($this->container);
        try {
            $this->guard->run(parent::fire(...));
        } catch (\Throwable $e) {
            // If delete() was rolled back with its transaction, Laravel has to retry or fail the job.
            $this->deleted = $this->settled && $this->deleted;

            throw $e;
        } finally {
            $this->stopGuarding();
        }
    }

    public function release($delay = 0)
    {
        parent::release($delay);
        $this->settle(fn () => $this->native->release(max(0, $this->secondsUntil($delay))));
    }

    /** Inside a transaction this waits for the end of the job, because a rollback would erase the row in failed_jobs. */
    public function fail($e = null)
    {
        if ($e instanceof TimeoutExceededException) {
            $this->stopGuarding(); // The process is about to be killed, so the job will not end.
        } elseif (! $this->settled && $this->guard?->isInTransaction()) {
            $this->failed = $this->deleted = true;
            $this->postponedFailure ??= fn () => $this->fail($e);

            return;
        }
        $this->deleted = $this->settled && $this->deleted; // Laravel does not fail a job that it takes for deleted.
        $this->failure = $e instanceof \Throwable ? $e : null;
        parent::fail($e);
    }

    /** A failed job stays in the store as a dead job. FailedJobs ties it to its row in failed_jobs. */
    public function delete()
    {
        parent::delete();
        $this->settleAfterCommit(fn () => $this->hasFailed() ? $this->failInStore() : $this->native->delete());
    }

    /**
     * Releases a job that was neither deleted, released nor failed. It becomes available
     * retry_after seconds after its start, which is when its reservation would expire with
     * Laravel's own drivers.
     *
     * @internal
     */
    public function abandon(): void
    {
        $elapsed = (hrtime(true) - $this->reservedAtNs) / 1e9;
        $this->settle(fn () => $this->native->release(max(0, $this->driver->retryAfter - $elapsed)));
    }

    /**
     * Whether the job was dead and has been retried in the store. That resets its deliveries, but not its fence.
     *
     * @internal
     */
    public function wasDead(): bool
    {
        return $this->native->fence > $this->native->deliveries;
    }

    /**
     * Whether the dead job of this attempt has been retried or deleted in the store already. That can happen while failed() runs.
     *
     * @internal
     */
    public function isNoLongerDead(): bool
    {
        return $this->leftDeadJob && $this->driver->native()->find($this->native->id)?->state !== State::Dead;
    }

    /** Unlike the store, Laravel counts a release as an attempt. */
    public function attempts(): int
    {
        return $this->native->attempt + $this->native->releases - (int) $this->previousAttempt;
    }

    public function getJobId(): string
    {
        return $this->native->id;
    }

    public function getRawBody(): string
    {
        return (string) $this->native->payload;
    }

    /** Decoded once, because Laravel reads it many times for each job. */
    public function payload()
    {
        return $this->decoded ??= parent::payload();
    }

    /** An application that binds its own CallQueuedHandler keeps it. */
    protected function resolve($class)
    {
        $isStockHandler = $class === CallQueuedHandler::class && ! $this->container->bound($class);

        return parent::resolve($isStockHandler ? GuardedCallQueuedHandler::class : $class);
    }

    private function failInStore(): void
    {
        $this->native->fail($this->failure ?? 'The job was failed manually.');
        // An error of this lookup must not keep Laravel from calling failed() and writing the row.
        $info = $this->settlesAtOnce ? rescue(fn () => $this->driver->native()->find($this->native->id)) : null;
        $this->leftDeadJob = $info !== null && $info->keptUntil === null;
    }

    private function stopGuarding(): void
    {
        $this->guard = null;
        if ($fail = $this->postponedFailure) {
            $this->postponedFailure = null;
            $fail();
        }
    }

    /** As with the database driver, a rollback of the job's transaction undoes the operation. */
    private function settleAfterCommit(\Closure $operation): void
    {
        $settle = fn () => $this->settle($operation);
        $this->guard ? $this->guard->afterCommit($settle) : $settle();
    }

    private function settle(\Closure $operation): void
    {
        if ($this->settled || $this->postponedFailure) {
            return;
        }
        try {
            $operation();
        } catch (LeaseLost $e) {
            // Another worker has the job now. Throwing would make Laravel treat finished work as a failed attempt.
            report($e);
        }
        $this->settled = true;
    }
}
