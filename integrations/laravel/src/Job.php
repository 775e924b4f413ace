<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Jobs\Job as Base;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Queue\TimeoutExceededException;
use JobQueue\Job as Native;
use JobQueue\LeaseLost;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\UncommittedTransaction;

/** A reserved job. The first call of release(), delete() or fail() settles it: that outcome is stored, and later ones are ignored. */
final class Job extends Base implements JobContract
{
    /** The cache key prefix of a deadline that queue:retry has renewed. A retry in the store cannot change the payload. */
    public const RETRY_UNTIL_KEY = 'jobqueue:retry-until:';

    /** @internal Whether this object stands for the job's previous attempt, whose timeout is being reported late. */
    public bool $previousAttempt = false;

    /** @internal The exception of this attempt. When Laravel releases the job for a retry, the store records it as a failure. */
    public ?\Throwable $thrown = null;

    private readonly int $reservedAtNs;
    private readonly TransactionGuard $transactions;
    private bool $running = false;
    private bool $settled = false;

    /** The call of release() or fail() that the job has made inside a transaction. It runs when the job has ended. */
    private ?\Closure $postponed = null;

    private ?\Throwable $failure = null;
    private ?array $decoded = null;

    public function __construct(Container $container, private readonly Queue $driver, private readonly Native $native)
    {
        $this->transactions = $container->make(TransactionGuard::class);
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

    /**
     * Rolls back the transactions that the job has left open, and fails it if they held writes.
     *
     * @internal
     * @throws UncommittedTransaction
     */
    public function checkTransactions(): void
    {
        if (! $error = $this->transactions->rollBack()) {
            return;
        }
        if ($this->released || $this->failed) {
            report($error);

            return;
        }
        $this->deleted = false; // Laravel does not fail a job that it takes for deleted.
        $this->fail($error);

        throw $error;
    }

    public function release($delay = 0)
    {
        parent::release($delay);
        $release = fn() => $this->releaseInStore($this->secondsUntil($delay));
        $this->isInTransaction() ? $this->postponed ??= $release : $release();
    }

    /** Inside a transaction this waits for the end of the job, because a rollback would undo failed() and the row in failed_jobs. */
    public function fail($e = null)
    {
        if ($e instanceof TimeoutExceededException) {
            $this->endRun(); // The process is about to be killed, so the job will not end.
        } elseif ($this->isInTransaction()) {
            $this->failed = $this->deleted = true;
            $this->postponed ??= fn() => $this->fail($e);

            return;
        }
        $this->failure = $e instanceof \Throwable ? $e : new ManuallyFailedException('The job was failed manually.');
        try {
            parent::fail($e);
        } finally {
            $this->transactions->afterRecordingFailure();
        }
    }

    /** Inside a transaction this takes effect with the commit, as with the database driver, or else when the job has returned. */
    public function delete()
    {
        parent::delete();
        if ($this->isInTransaction()) {
            $this->container->make('db.transactions')->addCallback(fn() => $this->isInTransaction() || $this->delete());
        } elseif ($this->failed && FailedJobs::isConfigured($this->container)) {
            $this->settle(fn() => $this->native->fail($this->failure ?? 'The job was marked as failed.'));
        } else {
            $this->settle($this->native->delete(...));
        }
    }

    public function retryUntil()
    {
        $deadline = parent::retryUntil();

        return $deadline && $deadline <= $this->currentTime()
            ? (int) $this->container->make('cache.store')->get(self::RETRY_UNTIL_KEY . $this->native->id, $deadline)
            : $deadline;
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
        $this->running && $this->endRun();
        $elapsed = (hrtime(true) - $this->reservedAtNs) / 1e9;
        $this->releaseInStore($this->driver->retryAfter - $elapsed);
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

    private function fireGuarded(): void
    {
        $this->running = true;
        try {
            parent::fire();
            $this->checkTransactions();
            if ($this->deleted) {
                $this->delete();
            }
        } finally {
            $this->endRun();
        }
    }

    private function endRun(): void
    {
        [$postponed, $this->postponed, $this->running] = [$this->postponed, null, false];
        $this->transactions->rollBack();
        // If delete() was rolled back with its transaction, Laravel has to retry or fail the job.
        $this->deleted = $this->deleted && $this->settled;
        $postponed?->__invoke();
    }

    /** A cancelled job is not retried. With an error, PoolWorker would take it for one that Laravel has failed already. */
    private function releaseInStore(int|float $seconds): void
    {
        $this->settle(fn() => $this->native->release(max(0, $seconds), $this->thrown && ! $this->native->isCancelled() ? $this->thrown : null));
    }

    private function isInTransaction(): bool
    {
        return $this->running && $this->transactions->isOpen();
    }

    private function settle(\Closure $operation): void
    {
        if ($this->settled || $this->postponed) {
            return;
        }
        $this->settled = true; // If the store is down, the job is delivered again. It must not be failed as well.
        try {
            $operation();
        } catch (LeaseLost $e) {
            // Another worker has the job now. Throwing would make Laravel treat finished work as a failed attempt.
            report($e);
        }
    }
}
