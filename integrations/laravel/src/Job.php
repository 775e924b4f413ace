<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Jobs\Job as Base;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Queue\MaxAttemptsExceededException;
use Illuminate\Queue\TimeoutExceededException;
use Illuminate\Queue\Worker;
use Illuminate\Support\Carbon;
use JobQueue\Internal\JobInternals;
use JobQueue\InvalidStepValue;
use JobQueue\Job as Native;
use JobQueue\JobTimeout;
use JobQueue\JobUndone;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Execution\GuardedCallQueuedHandler;
use JobQueue\Laravel\Execution\OverlapLocks;
use JobQueue\Laravel\Execution\RetryDeadline;
use JobQueue\Laravel\Failure\FailedJobTable;
use JobQueue\Laravel\Failure\PermanentFailure;
use JobQueue\Laravel\Failure\UniqueLocks;
use JobQueue\Laravel\Monitoring\JobLog;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Steps\ResumedJobPipeline;
use JobQueue\Laravel\Steps\StepRunner;
use JobQueue\Laravel\Steps\StepTimer;
use JobQueue\LeaseLost;
use JobQueue\NotFound;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\PayloadException;
use JobQueue\StepException;
use JobQueue\UncommittedTransaction;
use JobQueue\UndoFailed;

/**
 * Laravel's job object for a job that a worker has reserved, like RedisJob for the redis driver.
 *
 * 1. fire() runs it, through fireGuarded().
 * 2. Laravel or the job calls delete(), release() or fail(). If the job has a database transaction open, the call takes
 *    effect only after that has ended.
 * 3. settle() stores the first of these outcomes, and ignores later ones.
 *
 * A suspended job looks released to Laravel, and ignores release(), delete() and fail(). A job that gives up with
 * pending undos is suspended, runs them in later runs, and fails only after the last one.
 *
 * @phpstan-import-type Fields from Payload
 */
final class Job extends Base implements JobContract
{
    /** The field of a payload in failed_jobs that holds the dead job's id, so that queue:retry finds it. */
    public const DEAD_ID_FIELD = 'jobqueueDeadId';

    /** The field beside it that holds the queue in which the job failed. The dead job may be moved later. */
    public const DEAD_QUEUE_FIELD = 'jobqueueDeadQueue';

    // ---- Set by the worker and its listeners during an attempt ------------------------------------------------------

    /** @internal What handle() has returned, if a parent job waits for that in HasSteps::call(). */
    public mixed $result = null;

    /**
     * @internal True while this object stands for the job's previous attempt. If that attempt was killed before Laravel
     *     saw its timeout, jobqueue:work runs Laravel's timeout handling at the start of the next one.
     */
    public bool $standsForPreviousAttempt = false;

    /**
     * @internal The exception of this attempt. When Laravel releases the job for a retry, the store records it as a
     *     failure.
     */
    public ?\Throwable $thrown = null;

    /** @internal The timeout that is being reported, with the stack trace of the place where the job was. */
    public ?TimeoutExceededException $timeoutError = null;

    /** @internal Called at the start of fire(). WorkCommand prints the line RUNNING of a retry from it. */
    public ?\Closure $onFire = null;

    /**
     * @internal Set while a half-finished job with steps passes through its middleware, until handle() starts. It shows
     *     that a release() or delete() comes from a middleware and not from the job.
     */
    public ?ResumedJobPipeline $middlewareInProgress = null;

    // ---- How far this run has got. Laravel's $deleted, $released and $failed say only what was requested. -----------

    /** Whether fire() has started the job. Laravel may also fail a job without running it. */
    private bool $fired = false;

    /** True from the start of the job until endRun(). */
    private bool $running = false;

    private bool $settled = false;

    /** Remembers a suspension, because isSuspended() does not ask the extension once the job is settled. */
    private bool $suspended = false;

    /** The call of release() or fail() that the job has made inside a transaction. It runs when the job has ended. */
    private ?\Closure $deferredOutcome = null;

    /** Set by failWithoutUndo() for delete(), which Laravel's fail() calls without arguments. */
    private ?PermanentFailure $failure = null;

    // ---- Set once ---------------------------------------------------------------------------------------------------

    private readonly int $reservedAtNs;
    /** @var Fields|null */
    private ?array $decodedPayload = null;

    /** Null until the job uses a step. */
    private ?StepTimer $stepTimer = null;

    /** @internal $inPool is true under jobqueue:work, and false under queue:work. */
    public function __construct(
        Container $container,
        private readonly Queue $driver,
        private readonly Native $native,
        private readonly TransactionGuard $transactions,
        public readonly bool $inPool = false,
    ) {
        $this->container = $container;
        $this->connectionName = Payload::connectionOf($native) ?? $driver->getConnectionName();
        $this->queue = $native->queue;
        $this->reservedAtNs = hrtime(true);
    }

    /**
     * The extension's job, for progress(), isCancelled() and the like. Do not call its release(), delete() or fail().
     */
    public function native(): Native
    {
        return $this->native;
    }

    /** See HasCost::reportCost(). A job middleware can call it too. */
    public function reportCost(int|float|string|null $cost, bool $groupOnly = false): void
    {
        // Under queue:work, the run has ended with its outcome. A pool stores that only after the job has returned.
        if ($this->inPool || !$this->settled) {
            $this->native->reportCost($cost, $groupOnly);
        }
    }

    /** @internal */
    public function driver(): Queue
    {
        return $this->driver;
    }

    // ---- Running ----------------------------------------------------------------------------------------------------

    public function fire(mixed ...$arguments)
    {
        $this->onFire?->__invoke($this);
        $this->container->make(JobLog::class)->begin($this);
        // The data of an encrypted job must not leak through its stored errors.
        if (Payload::isHidden($this->payload())) {
            JobInternals::hideExceptionMessages($this->native); // A QueryException, for example, quotes its bindings.
        }
        if ($this->driver->tracing) {
            WorkerTracing::run($this->native, $this->attempts(), fn() => $this->fireGuarded($arguments));
        } else {
            $this->fireGuarded($arguments);
        }
    }

    /**
     * Runs the job, and leaves no transaction open. A suspended job returns to the store.
     *
     * @param array<mixed> $arguments
     */
    private function fireGuarded(array $arguments): void
    {
        $this->fired = $this->running = true;
        $outerJob = OverlapLocks::$runningJob; // A job may run a worker of its own.
        OverlapLocks::$runningJob = $this;
        try {
            $this->deleteStaleFailedRow();
            try {
                $this->untilSuspended(fn() => parent::fire(...$arguments));
            } finally {
                $this->logStepDetail();
                // delete() makes this check for other jobs, but ignores a suspended one.
                if ($this->isSuspended()) {
                    $this->checkUndos();
                }
            }
            $this->checkTransactions();
            // A delete() inside a transaction may only have set this flag. Repeat it, now that none is open.
            if ($this->deleted) {
                $this->delete();
            }
        } catch (StepException | InvalidStepValue | JobUndone | UndoFailed $e) {
            $this->failWithoutUndo($e); // Another attempt would end in the same way.

            throw $e;
        } finally {
            OverlapLocks::$runningJob = $outerJob;
            $this->endRun();
            if ($this->isSuspended()) {
                $this->releaseInStore(0);
            }
        }
    }

    /**
     * Rolls back the transactions that the job has left open, and fails the job if it had begun one explicitly.
     *
     * @internal
     * @throws UncommittedTransaction
     */
    public function checkTransactions(): void
    {
        $error = $this->transactions->rollBack();
        if (!$error) {
            return;
        }
        if ($this->isReleased() || $this->failed) {
            report($error);

            return;
        }
        $this->deleted = false; // Laravel does not fail a job that it takes for deleted.
        $this->failWithoutUndo($error);

        throw $error;
    }

    /** Rolls back what the job has left open, and then stores the outcome that has waited for that. */
    private function endRun(): void
    {
        $deferredOutcome = $this->deferredOutcome;
        $this->deferredOutcome = null;
        $this->running = false;
        $this->transactions->rollBack();
        // If delete() was rolled back with its transaction, Laravel has to retry or fail the job.
        $this->deleted = $this->deleted && $this->settled;
        $deferredOutcome?->__invoke();
    }

    private function isInTransaction(): bool
    {
        return $this->running && $this->transactions->isOpen();
    }

    /** Deletes the row that a dead job still has in failed_jobs if it was retried in the dashboard. */
    private function deleteStaleFailedRow(): void
    {
        $wasRetried = $this->deliveriesBeforeRetry() > 0;
        $failer = $wasRetried ? $this->container->make('queue.failer') : null;
        if ($failer instanceof FailedJobTable) {
            rescue(fn() => $failer->forgetRows([(string) $this->uuid()]));
        }
    }

    /** An application that binds its own CallQueuedHandler keeps it. */
    protected function resolve($class, mixed ...$arguments)
    {
        $handler = parent::resolve($class, ...$arguments);

        return $handler instanceof CallQueuedHandler && $handler::class === CallQueuedHandler::class
            ? new GuardedCallQueuedHandler($handler, $this->transactions, $this)
            : $handler;
    }

    // ---- Deleting, and storing the outcome --------------------------------------------------------------------------

    /**
     * Settles the job as done or, because Laravel's fail() also calls this, as failed. Inside a transaction it takes
     * effect with the commit, as with the database driver, or else when the job has returned.
     */
    public function delete(mixed ...$arguments)
    {
        // A middleware must not delete a half-finished job. ResumedJobPipeline postpones or fails the job instead.
        if ($this->isSuspended() || ($this->middlewareInProgress && !$this->failed)) {
            return;
        }
        if ($this->running && !$this->failed) {
            $this->checkUndos();
        }
        parent::delete(...$arguments);
        if ($this->isInTransaction()) {
            $this->container->make('db.transactions')->addCallback(function (): void {
                // One transaction has committed, but another database connection may still have one open.
                if (!$this->isInTransaction()) {
                    rescue($this->storeDoneMark(...)); // The job's work is committed, so it must not fail now.
                    $this->delete();
                }
            });

            return;
        }
        // Laravel's handler and this class delete a job when its work is over. After any other call, it may go on.
        $caller = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 2)[1]['class'] ?? null;
        if ($caller !== CallQueuedHandler::class && $caller !== self::class) {
            $this->storeDoneMark();
        }
        $this->settleAsFinished();
    }

    /**
     * A pool stores the outcome only when the job has returned. The mark keeps the job from running again if the whole
     * worker is killed before that (rule D12). In an outage this throws, like the delete() of Laravel's drivers.
     */
    private function storeDoneMark(): void
    {
        // A job that has timed out can no longer use the store, and its process is about to end.
        if (!$this->inPool || !$this->running || $this->failed || $this->timeoutError || $this->hasOutcome()) {
            return;
        }
        try {
            JobInternals::storeDoneMark($this->native);
        } catch (LeaseLost $e) {
            report($e);
        }
    }

    private function settleAsFinished(): void
    {
        $error = $this->failure?->error;
        if ($this->failed && $this->needsDeadJob()) {
            // `undo: false` fails it at once, because any undos that should run have run by now.
            $this->settle(fn() => $this->native->fail($error ?? 'The job was marked as failed.', undo: false), $error);
        } elseif ($error) {
            // Only Laravel's failed-job driver keeps the job.
            $this->settle(fn() => $this->native->delete($error), $error);
        } elseif ($this->result !== null && !$this->inPool) {
            // PoolWorker does not need this, because it returns the result to the extension.
            $this->settle($this->storeResult(...));
        } else {
            $this->settle($this->native->delete(...));
        }
    }

    /** Completes a child job with the result for its parent. If that cannot be stored, the job fails without undos. */
    private function storeResult(): void
    {
        try {
            $this->native->done($this->result);
        } catch (PayloadException $e) {
            report($e);
            $this->native->fail($e, undo: false);
        }
    }

    /**
     * Calls $operation to store the job's outcome, unless another outcome is stored already or has been deferred.
     *
     * @param \Throwable|null $error the failure that $operation stores
     */
    private function settle(\Closure $operation, ?\Throwable $error = null): void
    {
        if ($this->hasOutcome()) {
            return;
        }
        $this->settled = true; // If the store is down, the job is delivered again. It must not be failed as well.
        try {
            if ($this->isCausedByEarlierAttempt($error)) {
                JobInternals::markNotAttempted($this->native);
            } elseif ($error instanceof TimeoutExceededException) {
                JobInternals::markTimedOut($this->native);
            }
            $operation();
        } catch (LeaseLost $e) {
            // Another worker has the job now. Throwing would make Laravel treat finished work as a failed attempt.
            report($e);
        }
    }

    private function hasOutcome(): bool
    {
        return $this->settled || $this->deferredOutcome;
    }

    /** Whether Laravel has raised $error because of earlier attempts, without running the job this time. */
    private function isCausedByEarlierAttempt(?\Throwable $error): bool
    {
        return $error instanceof TimeoutExceededException
            ? $this->standsForPreviousAttempt
            : $error instanceof MaxAttemptsExceededException && !$this->fired;
    }

    // ---- Releasing --------------------------------------------------------------------------------------------------

    public function release($delay = 0, mixed ...$arguments)
    {
        // A middleware such as RateLimited is releasing a half-finished job. That must not use up its attempts.
        if ($this->middlewareInProgress?->mayPostpone()) {
            $this->postpone($this->secondsUntil($delay));

            return;
        }
        $this->releaseWith(fn() => $this->releaseInStore($this->secondsUntil($delay)), [$delay, ...$arguments]);
    }

    /**
     * Pauses all jobs of this job's group (or of its class, if it has no group or with $allGroups) for $delay, for
     * example after an HTTP 429. Releases this job without using an attempt.
     */
    public function throttle(\DateTimeInterface|\DateInterval|int|float $delay, bool $allGroups = false): void
    {
        $seconds = max(0, self::toSeconds($delay));
        $this->releaseWith(fn() => $this->settle(fn() => $this->native->throttle($seconds, $allGroups)));
    }

    /** @internal Releases the job for at least a second, without using an attempt. */
    public function postpone(int|float $seconds): void
    {
        $this->releaseWith(fn() => $this->settle(fn() => JobInternals::postpone($this->native, max(1, $seconds))));
    }

    /**
     * Marks the job as released for Laravel, and calls $release to store that: now, or after an open transaction.
     *
     * @param array<mixed> $arguments
     */
    private function releaseWith(\Closure $release, array $arguments = []): void
    {
        if ($this->isSuspended()) {
            return;
        }
        // @phpstan-ignore argument.type (these are the arguments of release)
        parent::release(...$arguments);
        if ($this->isInTransaction()) {
            $this->deferredOutcome ??= $release;
        } else {
            $release();
        }
    }

    /** Settles the job as released, with the attempt's exception if there is one. A cancelled job becomes dead. */
    private function releaseInStore(int|float $seconds): void
    {
        $this->settle(fn() => $this->native->release(max(0, $seconds), $this->thrown), $this->thrown);
        $this->releaseLockIfCancelled();
    }

    /**
     * Releases a job that was neither deleted, released nor failed. It becomes available retry_after seconds after its
     * start, which is when its reservation would expire with Laravel's own drivers.
     *
     * @internal
     */
    public function abandon(): void
    {
        if ($this->running) {
            $this->endRun();
        }
        $this->releaseInStore($this->driver->retryAfter - $this->elapsedSeconds());
    }

    /** @internal The time since this process got the job. */
    public function elapsedSeconds(): float
    {
        return (hrtime(true) - $this->reservedAtNs) / 1e9;
    }

    /**
     * Call this when the worker has finished with the job. An exception refers to it through the arguments in its stack
     * trace, or through Laravel's property $job, and that cycle would keep the payload in memory (rule G16).
     *
     * @internal
     */
    public function forgetExceptions(): void
    {
        $this->thrown = $this->timeoutError = $this->failure = null;
    }

    /**
     * Ends the run after a timeout. In a step, that uses a try of the step instead of an attempt.
     *
     * @internal
     */
    public function timedOut(): void
    {
        if ($this->stepTimer?->isInStep()) {
            $this->thrown = new JobTimeout("{$this->resolveName()} has timed out.");
            $this->abandon();
            $this->suspended = true; // The job is back in the store, so any later fail() or release() is ignored.
        } elseif (!$this->inPool && self::timeoutKillsProcess()) {
            // queue:work is about to kill itself, which the store would take for a crash.
            $this->thrown = TimeoutExceededException::forJob($this);
            rescue($this->abandon(...));
        }
    }

    /** @internal False if the application has asked Laravel to throw timeouts into the job instead. */
    public static function timeoutKillsProcess(): bool
    {
        // @phpstan-ignore staticProperty.notFound (since Laravel 13)
        return (bool) (Worker::$killOnTimeout ?? true);
    }

    public function isReleased(mixed ...$arguments)
    {
        return $this->released || $this->isSuspended();
    }

    /**
     * @internal Converts a time or an interval to seconds from now. Returns a number or null unchanged.
     * @return ($duration is null ? null : int|float)
     */
    public static function toSeconds(\DateTimeInterface|\DateInterval|int|float|null $duration): int|float|null
    {
        $now = Carbon::now();
        $end = $duration instanceof \DateInterval ? $now->copy()->add($duration) : $duration;

        return $end instanceof \DateTimeInterface ? max(0, $end->format('U.u') - $now->format('U.u')) : $end;
    }

    // ---- Failing ----------------------------------------------------------------------------------------------------

    /**
     * Fails the job. If the job itself or its middleware calls this, its pending undos run first: the job is suspended,
     * and fails after the last one. If the worker calls it, because no tries are left or after a timeout, the job fails
     * at once and nothing is undone.
     */
    public function fail($e = null, mixed ...$arguments)
    {
        $givesUp = $this->running && !($e instanceof TimeoutExceededException);
        if ($givesUp && $this->suspendToUndo(self::toThrowable($e))) {
            return;
        }
        $this->failWithoutUndo($e, $arguments);
    }

    private static function toThrowable(mixed $e): \Throwable
    {
        return $e instanceof \Throwable ? $e : new ManuallyFailedException('The job was failed manually.');
    }

    /**
     * Fails the job permanently. It starts no undos, unless the job turns out to be cancelled. Inside a transaction
     * this waits for the end of the job, because a rollback would undo failed() and the row in failed_jobs.
     *
     * @internal
     * @param \Throwable|null $e
     * @param array<mixed> $arguments
     */
    public function failWithoutUndo(mixed $e, array $arguments = []): void
    {
        // A timeout in a step fails only that try of the step. See timedOut().
        if ($this->isSuspended() || ($this->stepTimer?->isInStep() && $e instanceof TimeoutExceededException)) {
            return;
        }
        if ($e instanceof TimeoutExceededException) {
            $this->endRun(); // The process is about to be killed, so fireGuarded() will not get to call this.
        } elseif ($this->isInTransaction()) {
            // Set the flags that Laravel's fail() would set, and let endRun() repeat this call.
            $this->failed = $this->deleted = true;
            $this->deferredOutcome ??= fn() => $this->failWithoutUndo($e);

            return;
        }

        $this->failure = $failure = new PermanentFailure(
            $this->container,
            $this->driver,
            $this->native,
            self::toThrowable($e),
        );
        if ($failure->isCancellation) {
            $this->endAsCancelled($failure->error);

            return;
        }
        $hadNoTriesLeft = $this->isCausedByEarlierAttempt($failure->error) && !$this->standsForPreviousAttempt;
        if ($hadNoTriesLeft) {
            $failure->addLastError(); // "Attempted too many times" would not tell that the last attempt crashed.
        }
        if (!$this->fired && !$this->failed) {
            $this->deleteStaleFailedRow();
        }
        try {
            $failure->record(fn() => parent::fail($e, ...$arguments));
        } finally {
            $this->transactions->afterRecordingFailure();
        }
    }

    /** Ends the run without failed() and JobFailed, and leaves the job pending in its batch. */
    private function endAsCancelled(\Throwable $error): void
    {
        $this->suspended = $this->suspendToUndo($error);
        if ($this->suspended) {
            $this->releaseInStore(0);

            return;
        }
        $this->markAsFailed(); // Keeps Laravel from retrying the job, and from continuing its chain.
        $this->delete();
        $this->releaseLockIfCancelled();
    }

    /** Does for queue:work what a pool does in the job's failure hook. */
    private function releaseLockIfCancelled(): void
    {
        if ($this->inPool || !UniqueLocks::isUnique($this->payload())) {
            return;
        }
        rescue(function (): void {
            $info = $this->driver->native()->find($this->native->id);
            // A released job may only become dead at its next delivery. If it has steps, it may still undo them then.
            if ($info?->reason === 'cancelled' || ($info?->cancel && !$this->hasStoredSteps())) {
                $this->container->make(UniqueLocks::class)->releaseCancelled($info, $this->payload());
            }
        });
    }

    /**
     * Whether the failed job must stay in the store although a failed-job driver of Laravel records it too.
     *
     * - keepsJobInStore(): a cancelled job gets no row in failed_jobs, and FailedJobTable keeps each job's history.
     * - Deleting a child job, which has a flowId, would tell its parent that it has succeeded.
     * - A job with steps needs their stored results when it is retried.
     */
    private function needsDeadJob(): bool
    {
        return $this->failure?->keepsJobInStore() ||
            $this->native->flowId !== null ||
            self::hasSteps($this->payload()['data']['commandName'] ?? null);
    }

    // ---- Tries and the payload --------------------------------------------------------------------------------------

    /**
     * Returns 0 (unlimited) before a run for undos, so that Laravel does not refuse it as attempted too many times.
     * Once the job has started, the normal limit applies to its errors.
     */
    public function maxTries(mixed ...$arguments)
    {
        return !$this->fired && !$this->standsForPreviousAttempt && $this->native->isUndoing()
            ? 0
            : parent::maxTries(...$arguments);
    }

    /**
     * Returns the deadline, or null if it has passed but the job may still have to clean up after its steps. Laravel
     * would otherwise fail the job without running it. StepRunner applies the deadline to the steps instead.
     */
    public function retryUntil(mixed ...$arguments)
    {
        $deadline = $this->deadline(...$arguments);
        $hasPassed = $deadline && $deadline < $this->currentTime();

        return $hasPassed && $this->retryDeadline()->mayNeedCleanup() ? null : $deadline;
    }

    /**
     * Returns the deadline as a Unix time, or null if there is none. Undos have no deadline.
     *
     * @internal
     * @return int|null
     */
    public function deadline(mixed ...$arguments): mixed
    {
        $deadline = $this->native->isUndoing() ? null : parent::retryUntil(...$arguments);
        if (!$deadline) {
            return $deadline;
        }

        return $this->retryDeadline()->current($deadline);
    }

    private function retryDeadline(): RetryDeadline
    {
        return new RetryDeadline($this->container, $this->driver, $this);
    }

    /** Unlike the store, Laravel counts a release as an attempt. */
    public function attempts(mixed ...$arguments): int
    {
        return $this->native->attempt + $this->native->releases - (int) $this->standsForPreviousAttempt;
    }

    /**
     * How often workers had reserved the job when an operator last retried it as a dead job, or 0 if none has.
     *
     * @internal
     */
    public function deliveriesBeforeRetry(): int
    {
        // `fence` counts all deliveries of the job, and `deliveries` only those since that retry.
        return $this->native->fence - $this->native->deliveries;
    }

    public function getJobId(mixed ...$arguments): string
    {
        return $this->native->id;
    }

    /**
     * Returns Laravel's payload. For a failed job, Laravel stores it in failed_jobs, so it gets the additional fields
     * that queue:retry needs to restore the job's arguments and to find its dead job.
     */
    public function getRawBody(mixed ...$arguments): string
    {
        if (!$this->failed || !$this->decodedPayload) {
            return (string) Payload::envelopeOf($this->native);
        }
        $namedArguments = ((array) $this->native->payload)['$arguments'] ?? [];
        $fields = $this->decodedPayload + [Payload::ARGUMENTS_FIELD => $namedArguments];
        if ($this->needsDeadJob()) {
            $fields[self::DEAD_ID_FIELD] = $this->native->id;
            $fields[self::DEAD_QUEUE_FIELD] = $this->queue;
        }

        return Payload::encodeFailed($fields, $this->native->id);
    }

    /**
     * Decoded once, because Laravel reads it many times for each job.
     *
     * @return Fields
     */
    public function payload(mixed ...$arguments)
    {
        // @phpstan-ignore assign.propertyType, return.type (Laravel declares only an array)
        return $this->decodedPayload ??= parent::payload(...$arguments);
    }

    /**
     * @internal Whether Laravel has encrypted the command in this payload. A plain serialized one starts with "O:".
     * @param Fields|null $payload
     */
    public static function isEncrypted(mixed $payload): bool
    {
        return isset($payload['data']['commandName']) && !str_starts_with($payload['data']['command'], 'O:');
    }

    // ---- Jobs with steps --------------------------------------------------------------------------------------------

    /** @internal Whether an object or class uses the trait HasSteps. */
    public static function hasSteps(mixed $command): bool
    {
        return (is_object($command) || (is_string($command) && class_exists($command))) &&
            method_exists($command, 'assignJobId') &&
            in_array(HasSteps::class, class_uses_recursive($command), true);
    }

    /** @internal */
    public function steps(): StepRunner
    {
        $this->stepTimer ??= new StepTimer($this->reservedAtNs, $this->inPool);

        return new StepRunner($this, $this->driver, $this->transactions, $this->stepTimer);
    }

    /** @internal Whether an earlier run has stored a step. */
    public function hasStoredSteps(): bool
    {
        try {
            // The list also has the signals that were sent to the job, which are not its own work.
            return collect($this->driver->native()->steps($this->native->id))->contains('kind', '!==', 'signal');
        } catch (NotFound) {
            return false; // A failed job without steps has been deleted when failed() is called.
        }
    }

    /** Logs how a step has ended this run, which the worker's own line does not show. */
    private function logStepDetail(): void
    {
        $detail = $this->stepTimer && !$this->settled ? JobInternals::stepDetail($this->native) : null;
        if ($detail !== null) {
            rescue(fn() => info("Job {$this->resolveName()} {$this->native->id}: $detail"));
        }
    }

    /** Whether a step has ended this run, so that the job continues later. */
    public function isSuspended(): bool
    {
        if (!$this->suspended && !$this->settled) {
            $this->suspended = $this->native->isSuspended();
        }

        return $this->suspended;
    }

    /**
     * Returns the result of $handle, or null if the job is suspended in it. That includes a job that gives up with
     * pending undos.
     *
     * @internal
     */
    public function untilSuspended(\Closure $handle): mixed
    {
        try {
            return JobInternals::untilSuspended($this->native, $handle);
        } catch (\Throwable $e) {
            $usesSteps = $this->stepTimer || self::hasSteps($this->payload()['data']['commandName'] ?? null);
            throw_unless($usesSteps && StepRunner::givesUp($e) && $this->suspendToUndo($e), $e);
            report($e);

            return null;
        }
    }

    /**
     * Keeps a job with undos from counting as successful merely because handle() has ended. Call it before Laravel acts
     * on that end. It does nothing except in two cases:
     *
     * - The job ran only to undo its steps, and that is over. This throws, so that Laravel fails the job.
     * - handle() has caught the failure of a step that has an undo. This suspends the job, so that the next run undoes
     *   that step.
     *
     * @internal
     * @throws JobUndone all undos have run
     * @throws UndoFailed an undo could not be completed
     */
    public function checkUndos(): void
    {
        if (!$this->hasOutcome()) {
            $this->suspended = false; // The check can end the suspension, so isSuspended() has to ask again.
            JobInternals::checkUndos($this->native);
        }
    }

    /** Suspends the job if it has undos to start and no outcome yet. Returns whether it did. */
    private function suspendToUndo(\Throwable $cause): bool
    {
        return !$this->hasOutcome() && JobInternals::suspendToUndo($this->native, $cause);
    }

    /**
     * Applies a release() or fail() that a step has called inside a transaction. The extension would otherwise store
     * the step as if the job went on.
     *
     * @internal
     */
    public function endRunIfOutcomeIsDeferred(): void
    {
        if ($this->deferredOutcome) {
            $this->endRun();
        }
    }
}
