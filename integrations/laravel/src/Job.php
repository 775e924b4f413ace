<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Failed\NullFailedJobProvider;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\Jobs\Job as Base;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Queue\MaxAttemptsExceededException;
use Illuminate\Queue\TimeoutExceededException;
use Illuminate\Queue\Worker;
use Illuminate\Support\Carbon;
use JobQueue\Internal\JobInternals;
use JobQueue\Internal\QueueInternals;
use JobQueue\InvalidStepValue;
use JobQueue\Job as Native;
use JobQueue\JobInfo;
use JobQueue\JobTimeout;
use JobQueue\JobUndone;
use JobQueue\LeaseLost;
use JobQueue\NotFound;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\PayloadException;
use JobQueue\RecordedException;
use JobQueue\Step;
use JobQueue\StepException;
use JobQueue\UncommittedTransaction;
use JobQueue\UndoFailed;

/**
 * Laravel's job object for a job that a worker has reserved, like RedisJob for the redis driver. It wraps the C
 * extension's job ($native), which writes to the store: the database that holds the jobs.
 *
 * A plain job takes this path:
 *
 * 1. fire() runs it, through fireGuarded().
 * 2. Laravel or the job calls delete(), release() or fail(). If the job has a database transaction open, the call takes
 *    effect only after that has ended.
 * 3. settle() stores the first of these outcomes, and ignores later ones. A job that has failed permanently or was
 *    cancelled can stay in the store as a "dead" job, which an operator can retry.
 *
 * Much of the class serves jobs with steps (see HasSteps), such as "charge the card, sleep for a day, ship":
 *
 * - The result of each step is stored, so that the next run of handle() skips the step.
 * - A step that has to wait "suspends" the job. That ends this run, but uses no attempt. To Laravel the job looks
 *   released, and it ignores release(), delete() and fail().
 * - A step can have an "undo", such as a refund. If the job calls fail() or does not catch the failure of a step, it is
 *   suspended, runs its undos in later runs, and fails only after the last one.
 *
 * The sections on steps come first. For a plain job, start at "Running". Overridden methods end in ...$arguments,
 * because Laravel adds parameters in minor releases.
 */
final class Job extends Base implements JobContract
{
    /** How long the cache keeps a renewed deadline after it has passed: 30 days. */
    private const KEEP_DEADLINE_SECONDS = 2_592_000;

    /**
     * A failed job can have both a row in failed_jobs and a dead job. This field of the row's payload then holds the
     * dead job's id, so that queue:retry finds it.
     */
    public const DEAD_ID_FIELD = 'jobqueueDeadId';

    /** The field beside it that holds the queue in which the job failed. The dead job may be moved later. */
    public const DEAD_QUEUE_FIELD = 'jobqueueDeadQueue';

    // ---- State that the worker and other classes of this package set ------------------------------------------------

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

    /** @internal Called when Laravel has decided to run the job. */
    public ?\Closure $onFire = null;

    /**
     * @internal Set while a half-finished job with steps passes through its middleware, until handle() starts. It shows
     *     that a release() or delete() comes from a middleware and not from the job.
     */
    public ?ResumedJobPipeline $middlewareInProgress = null;

    // ---- State of this run ------------------------------------------------------------------------------------------

    private readonly int $reservedAtNs;
    private readonly TransactionGuard $transactions;

    /** Whether fire() has started the job. Laravel may also fail a job without running it. */
    private bool $fired = false;

    /** True from the start of the job until endRun(). */
    private bool $running = false;

    /** Whether the function of a step or undo is executing. */
    private bool $inStep = false;

    /** Whether settle() has sent an outcome to the store. */
    private bool $settled = false;

    /** Remembers a suspension, because isSuspended() does not ask the extension once the job is settled. */
    private bool $suspended = false;

    /** Whether the job is failing because it was cancelled. failWithoutUndo() sets it. */
    private bool $cancelled = false;

    /**
     * Whether the failed-job driver is FailedJobTable, which keeps both a row in failed_jobs and the dead job. This and
     * $cancelled are fields because delete() needs them, and Laravel's fail() calls delete() without arguments.
     */
    private bool $usesFailedJobTable = false;

    /** The call of release() or fail() that the job has made inside a transaction. It runs when the job has ended. */
    private ?\Closure $deferredOutcome = null;

    /** The exception with which the job has failed permanently. */
    private ?\Throwable $finalError = null;

    private ?array $decodedPayload = null;

    /** The timeout that queue:work has set for the job, or 0 for none. It is null until restartAlarm() needs it. */
    private ?int $jobTimeoutSeconds = null;

    /** The timeout of the executing step in seconds, if it has its own. */
    private int|float|null $stepTimeout = null;

    // ---- Construction and static helpers ----------------------------------------------------------------------------

    /**
     * Wraps a reserved job. $inPool is true under jobqueue:work (PoolWorker), and false under queue:work.
     *
     * @internal
     */
    public function __construct(
        Container $container,
        private readonly Queue $driver,
        private readonly Native $native,
        private readonly bool $inPool = false,
    ) {
        $this->transactions = $container->make(TransactionGuard::class);
        $this->container = $container;
        $this->connectionName = $driver->getConnectionName();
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

    /**
     * Returns the Job that is running $command, an application's job with the trait HasSteps. Returns null if no
     * jobqueue worker runs it, in which case its steps are called without being stored.
     *
     * @internal
     */
    public static function of(object $command): ?self
    {
        $class = $command::class;
        if (!property_exists($command, 'job')) {
            throw new \LogicException("$class uses steps, so it needs the trait InteractsWithQueue.");
        }

        $job = $command->job;
        // A suspended job also looks released, but has not ended.
        $hasEnded = $job?->isDeletedOrReleased() && !($job instanceof self && $job->isSuspended());
        if ($hasEnded || $job?->hasFailed()) {
            throw new \LogicException("$class cannot begin a step after release(), delete() or fail().");
        }
        if ($job instanceof self) {
            return $job;
        }

        $hasNoWorker = $job === null || $job instanceof SyncJob || $job instanceof FakeJob;
        if ($hasNoWorker || app()->environment(QueueManager::DEVELOPMENT)) {
            return null;
        }

        throw new \LogicException(
            "$class uses steps, which need a jobqueue or sync connection outside development, " .
                "but it is running on [{$job->getConnectionName()}].",
        );
    }

    /**
     * Whether an object or class uses the trait HasSteps, which is recognized by its method assignJobId().
     *
     * @internal
     */
    public static function hasSteps(mixed $command): bool
    {
        return (is_object($command) || (is_string($command) && class_exists($command))) &&
            method_exists($command, 'assignJobId');
    }

    /** @internal Whether Laravel has encrypted the command in this payload. A plain serialized one starts with "O:". */
    public static function isEncrypted(mixed $payload): bool
    {
        return isset($payload['data']['commandName']) && !str_starts_with($payload['data']['command'], 'O:');
    }

    /** @internal Converts a time or an interval to seconds from now. Returns a number or null unchanged. */
    public static function toSeconds(\DateTimeInterface|\DateInterval|int|float|null $duration): int|float|null
    {
        $now = Carbon::now();
        $end = $duration instanceof \DateInterval ? $now->copy()->add($duration) : $duration;

        return $end instanceof \DateTimeInterface ? max(0, $end->format('U.u') - $now->format('U.u')) : $end;
    }

    // ---- Steps: running one -----------------------------------------------------------------------------------------

    /**
     * Returns the extension's job, after making it call atStepBoundary() for each step.
     *
     * @internal
     */
    public function forSteps(): Native
    {
        $job = \WeakReference::create($this);
        JobInternals::guardSteps($this->native, static fn(string $name) => $job->get()?->atStepBoundary($name));

        return $this->native;
    }

    /**
     * Runs a step with the retry settings that Laravel would apply to the job.
     *
     * @internal
     */
    public function step(
        string $name,
        \Closure $function,
        ?int $tries,
        int|float|array|null $backoff,
        int|float|null $timeout,
        ?\Closure $undo,
    ): mixed {
        $isPastDeadline = false; // The deadline from retryUntil() does not apply to a step that sets its own tries.
        if ($tries === null) {
            ['tries' => $tries, 'isPastDeadline' => $isPastDeadline] = $this->stepTries();
        }

        return $this->forSteps()->step(
            $name,
            $this->wrapStep($function, $timeout, $isPastDeadline),
            tries: $tries,
            backoff: $backoff ?? $this->stepBackoff(),
            timeout: $timeout,
            failOnTimeout: (bool) $this->shouldFailOnTimeout(),
            undo: $undo ? $this->wrapStep($undo, $timeout) : null,
        );
    }

    /**
     * Implements HasSteps::callAll(), a step that dispatches child jobs and waits for their results. The undo gets the
     * job's retry settings.
     *
     * @internal
     * @param array<array> $children results of child()
     */
    public function callAll(string $name, array $children, int|float|null $within, ?\Closure $undo): array
    {
        $options = $undo
            ? [
                'undo' => $this->wrapStep($undo),
                'undoTries' => $this->stepTries()['tries'],
                'undoBackoff' => $this->stepBackoff(),
            ]
            : [];

        return $this->forSteps()->callAll($name, $children, $within, ...$options);
    }

    /**
     * Derives the tries of a step that sets none from the job's settings. As in Laravel, a deadline (the time from the
     * job's retryUntil()) replaces `tries`. After the deadline, a step gets one try.
     *
     * @return array{tries: int, isPastDeadline: bool} 0 tries means unlimited
     */
    private function stepTries(): array
    {
        $deadline = $this->deadline();
        if ($deadline && $deadline < $this->currentTime()) {
            return ['tries' => 1, 'isPastDeadline' => true];
        }
        // The lower limit applies. array_filter() drops those that are unset or unlimited.
        $limits = array_filter([$deadline ? null : $this->maxTries(), $this->maxExceptions()]);

        return ['tries' => $limits ? (int) min($limits) : 0, 'isPastDeadline' => false];
    }

    /** @return list<int> the job's backoff in seconds, or else the worker's */
    private function stepBackoff(): array
    {
        return array_map(
            static fn($seconds) => max(0, (int) $seconds),
            explode(',', (string) ($this->backoff() ?? $this->driver->workerBackoff)),
        );
    }

    /** Adds encryption, the timeout, the check for transactions and error reports to a step's function or undo. */
    private function wrapStep(
        \Closure $function,
        int|float|null $timeout = null,
        bool $isPastDeadline = false,
    ): \Closure {
        if (self::isEncrypted($this->payload())) {
            $function = static fn(Step $step) => EncryptedStep::encrypt($function(new EncryptedStep($step)));
        }

        return function (Step $step) use ($function, $timeout, $isPastDeadline): mixed {
            $this->inStep = true;
            $this->stepTimeout = $timeout;
            $this->restartAlarm();
            try {
                // After the deadline, a step may still have its first try, but no retry.
                if ($isPastDeadline && $step->failures > 0) {
                    throw MaxAttemptsExceededException::forJob($this);
                }

                $result = $function($step);
                $this->atStepBoundary($step->name);

                return $result;
            } catch (\Throwable $e) {
                $this->transactions->rollBack(); // The transaction could lock the store.
                report($e); // The worker will not see this exception.

                throw $e;
            } finally {
                $this->inStep = false;
                $this->stepTimeout = null;
                $this->restartAlarm();
                // The step has called release() or fail() inside a transaction. Apply that call now, or the extension
                // would store the step as if the job went on.
                if ($this->deferredOutcome) {
                    $this->endRun();
                }
            }
        };
    }

    // ---- Steps: suspension, undos and timeouts ----------------------------------------------------------------------

    /**
     * Returns the result of $handle, or null if the job is suspended in it. An uncaught StepException suspends a job
     * that has pending undos.
     *
     * @internal
     */
    public function untilSuspended(\Closure $handle): mixed
    {
        try {
            return JobInternals::untilSuspended($this->native, $handle);
        } catch (StepException $e) {
            throw_unless($this->suspendToUndo($e), $e);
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

    /** Whether an outcome is stored, or is waiting for the end of a transaction. */
    private function hasOutcome(): bool
    {
        return $this->settled || $this->deferredOutcome;
    }

    /** Suspends the job if it has undos to start and no outcome yet. Returns whether it did. */
    private function suspendToUndo(\Throwable $cause): bool
    {
        return !$this->hasOutcome() && JobInternals::suspendToUndo($this->native, $cause);
    }

    /**
     * Ends the run after a timeout. In a step, that uses a try of the step instead of an attempt.
     *
     * @internal
     */
    public function timedOut(): void
    {
        if ($this->inStep) {
            $this->thrown = new JobTimeout("{$this->resolveName()} has timed out.");
            $this->abandon();
            $this->suspended = true;
        } elseif (!$this->inPool && (Worker::$killOnTimeout ?? true)) {
            // queue:work is about to kill itself, which the store would take for a crash.
            $this->thrown = TimeoutExceededException::forJob($this);
            rescue($this->abandon(...));
        }
    }

    // ---- Child jobs and chains --------------------------------------------------------------------------------------

    /**
     * Converts a child job to an item for Native::callAll(). $job is a Laravel job or, for a handler outside Laravel,
     * already such an item: [name, payload, 'queue' => …].
     *
     * @internal
     */
    public function child(string $step, mixed $job): array
    {
        if (is_object($job)) {
            return JobOptions::inheriting(
                ['tags' => $this->native->tags],
                fn() => $this->driver->childItem($job, $this->queue, self::isEncrypted($this->payload())),
            );
        }

        return is_array($job) && isset($job['queue'])
            ? $job
            : throw new \InvalidArgumentException(
                "Step [$step]: a named job needs the option `queue`, " .
                    "because the workers of [$this->queue] run only Laravel's jobs.",
            );
    }

    /**
     * Returns what the next job of the chain inherits: this job's tags, and its "origin", which identifies this job and
     * its arguments. With these, deleting one person's jobs also finds the jobs that followed from them.
     *
     * @internal
     * @return array<string, mixed> the argument of JobOptions::inheriting() for the next job of the chain
     */
    public function inheritance(): array
    {
        $job = $this->native;
        // The payload's key '$arguments' has the job's arguments by name, such as {"userId": 42}. See Payload.
        $arguments = json_encode((object) $job->payload['$arguments'], JSON_PARTIAL_OUTPUT_ON_ERROR);

        return [
            'tags' => $job->tags,
            'origin' => QueueInternals::formatOrigin(
                $this->driver->native(),
                $job->id,
                $arguments,
                $job->context['$origin'] ?? null,
            ),
            // In the chain [A, a batch, B], each job of the batch carries what B inherits from A.
            'afterBatch' => $this->payload()[JobOptions::CHAIN_FIELD] ?? null,
        ];
    }

    // ---- Status -----------------------------------------------------------------------------------------------------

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

    /** Whether a step has ended this run, so that the job continues later. */
    public function isSuspended(): bool
    {
        if (!$this->suspended && !$this->settled) {
            $this->suspended = $this->native->isSuspended();
        }

        return $this->suspended;
    }

    public function isReleased(...$arguments)
    {
        return $this->released || $this->isSuspended();
    }

    // ---- Running ----------------------------------------------------------------------------------------------------

    /** Runs the job, with its log captured and, if tracing is on, inside a span. */
    public function fire(...$arguments)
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

    // ---- Releasing --------------------------------------------------------------------------------------------------

    public function release($delay = 0, ...$arguments)
    {
        // A middleware such as RateLimited is releasing a half-finished job. That must not use up its attempts.
        if ($this->middlewareInProgress?->mayPostpone()) {
            $this->postpone($this->secondsUntil($delay));

            return;
        }
        $this->releaseWith(fn() => $this->releaseInStore($this->secondsUntil($delay)), [$delay, ...$arguments]);
    }

    /**
     * Pauses all jobs of this job's group (or of its class, if it has no group) for $delay, for example after an HTTP
     * 429. Releases this job without using an attempt.
     */
    public function throttle(\DateTimeInterface|\DateInterval|int|float $delay): void
    {
        $seconds = max(0, self::toSeconds($delay));
        $this->releaseWith(fn() => $this->settle(fn() => $this->native->throttle($seconds)));
    }

    /** @internal Releases the job for at least a second, without using an attempt. */
    public function postpone(int|float $seconds): void
    {
        $this->releaseWith(fn() => $this->settle(fn() => JobInternals::postpone($this->native, max(1, $seconds))));
    }

    /** Marks the job as released for Laravel, and calls $release to store that: now, or after an open transaction. */
    private function releaseWith(\Closure $release, array $arguments = []): void
    {
        if ($this->isSuspended()) {
            return;
        }
        parent::release(...$arguments);
        if ($this->isInTransaction()) {
            $this->deferredOutcome ??= $release;
        } else {
            $release();
        }
    }

    // ---- Failing ----------------------------------------------------------------------------------------------------

    /**
     * Fails the job. If the job itself or its middleware calls this, its pending undos run first: the job is suspended,
     * and fails after the last one. If the worker calls it, because no tries are left or after a timeout, the job fails
     * at once and nothing is undone.
     */
    public function fail($e = null, ...$arguments)
    {
        $givesUp = $this->running && !($e instanceof TimeoutExceededException);
        if ($givesUp && $this->suspendToUndo(self::toFailure($e))) {
            return;
        }
        $this->failWithoutUndo($e, $arguments);
    }

    private static function toFailure(mixed $e): \Throwable
    {
        return $e instanceof \Throwable ? $e : new ManuallyFailedException('The job was failed manually.');
    }

    /**
     * Fails the job permanently. It starts no undos, unless the job turns out to be cancelled. Inside a transaction
     * this waits for the end of the job, because a rollback would undo failed() and the row in failed_jobs.
     *
     * @internal
     */
    public function failWithoutUndo(mixed $e, array $arguments = []): void
    {
        // A timeout in a step fails only that try of the step. See timedOut().
        if ($this->isSuspended() || ($this->inStep && $e instanceof TimeoutExceededException)) {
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

        $this->finalError = self::toFailure($e);
        // A cancelled job gets no row in failed_jobs, from which `queue:retry all` would run it. The store is asked
        // because isCancelled() may be a second behind.
        $info = rescue(fn() => $this->driver->native()->find($this->native->id));
        $this->cancelled = $e instanceof JobUndone ? $e->reason === 'cancelled' : (bool) $info?->cancel;
        if ($this->cancelled && $this->settleIfAnotherRunReports()) {
            return;
        }
        // If Laravel has refused the job as "attempted too many times", add what went wrong.
        if ($info && $this->isCausedByEarlierAttempt($this->finalError) && !$this->standsForPreviousAttempt) {
            self::addLastError($this->finalError, $info);
        }
        $this->callLaravelFail($e, $arguments);
    }

    /**
     * A cancelled job may run several times for its undos, but failed() and JobFailed must occur only once. If an
     * earlier or a later run is responsible for them, this settles the job and returns true.
     */
    private function settleIfAnotherRunReports(): bool
    {
        // The job was dead already, and ran again only for its undos. Its failure was reported when it died.
        if ($this->finalError instanceof JobUndone && $this->finalError->wasDead) {
            $this->markAsFailed();
            $this->delete();

            return true;
        }
        // If undos are pending, the run that finishes them reports the failure.
        $this->suspended = $this->suspendToUndo($this->finalError);
        if ($this->suspended) {
            $this->releaseInStore(0);
        }

        return $this->suspended;
    }

    /**
     * Calls Laravel's fail(), which calls delete() and the job's failed(), and dispatches JobFailed. For that call, the
     * failed-job driver is replaced if it must record nothing (a cancelled job) or must mask secrets in the exception.
     */
    private function callLaravelFail(mixed $e, array $arguments): void
    {
        if (!$this->cancelled) {
            // If the failed-job driver keeps a copy outside the store, note that in the store. A command that erases
            // someone's jobs then knows that such copies exist.
            (new FailedJobEraser($this->container, $this->driver))->noteFailure();
        }
        $failer = $this->container->make('queue.failer');
        $this->usesFailedJobTable = $failer instanceof FailedJobTable;
        if (!$this->fired && !$this->failed) {
            $this->deleteStaleFailedRow(); // For a job that has run, fireGuarded() has done this.
        }
        $masked = MaskedException::of($this->finalError, $this->native);
        try {
            if ($this->cancelled) {
                $this->container->instance('queue.failer', new NullFailedJobProvider());
            } elseif ($masked) {
                $this->container->instance('queue.failer', new MaskingFailedJobProvider($failer, $masked));
            }
            // failed() or a listener may retry this job. The driver must then know that it may not be dead yet.
            $this->driver->failingId = $this->native->id;
            parent::fail($e, ...$arguments);
        } finally {
            $this->driver->failingId = null;
            if ($this->cancelled || $masked) {
                $this->container->instance('queue.failer', $failer);
            }
            $this->transactions->afterRecordingFailure();
        }
    }

    // ---- Deleting ---------------------------------------------------------------------------------------------------

    /**
     * Settles the job as done or, because Laravel's fail() also calls this, as failed. Inside a transaction it takes
     * effect with the commit, as with the database driver, or else when the job has returned.
     */
    public function delete(...$arguments)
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
                if (!$this->isInTransaction()) {
                    $this->delete();
                }
            });
        } else {
            $this->settleAsFinished();
        }
    }

    /** Stores the end of a job that has succeeded or has failed permanently. */
    private function settleAsFinished(): void
    {
        if ($this->failed && (FailedJobs::isConfigured($this->container) || $this->needsDeadJob())) {
            // The job stays in the store as a dead job. With the failed-job driver FailedJobs, that is its only record.
            // `undo: false` fails it at once, because any undos that should run have run by now.
            $this->settle(
                fn() => $this->native->fail($this->finalError ?? 'The job was marked as failed.', undo: false),
                $this->finalError,
            );
        } elseif ($this->finalError) {
            // Only Laravel's failed-job driver keeps the job.
            $this->settle(fn() => $this->native->delete($this->finalError), $this->finalError);
        } elseif ($this->result !== null && !$this->inPool) {
            // PoolWorker does not need this, because it returns the result to the extension.
            $this->settle($this->storeResult(...));
        } else {
            $this->settle($this->native->delete(...));
        }
    }

    // ---- Tries, and the deadline from retryUntil() ------------------------------------------------------------------

    /**
     * Returns 0 (unlimited) before a run for undos, so that Laravel does not refuse it as attempted too many times.
     * Once the job has started, the normal limit applies to its errors.
     */
    public function maxTries(...$arguments)
    {
        return !$this->fired && !$this->standsForPreviousAttempt && $this->native->isUndoing()
            ? 0
            : parent::maxTries(...$arguments);
    }

    /**
     * Returns the deadline, or null if it has passed but the job may still have to clean up after its steps. Laravel
     * would otherwise fail the job without running it. stepTries() applies the deadline to the steps instead.
     */
    public function retryUntil(...$arguments)
    {
        $deadline = $this->deadline(...$arguments);
        $hasPassed = $deadline && $deadline < $this->currentTime();

        return $hasPassed && $this->mayNeedCleanup() ? null : $deadline;
    }

    /** Whether the job has a step that has failed, may have been interrupted, or has a pending undo. */
    private function mayNeedCleanup(): bool
    {
        if (!self::hasSteps($this->payload()['data']['commandName'] ?? null)) {
            return false;
        }
        // A worker has died while it had the job, perhaps in a step. That counts as a crash if it had reported the job
        // as running, and otherwise as a stall.
        if ($this->native->stalls + $this->native->crashes > 0) {
            return true;
        }

        return collect($this->driver->native()->steps($this->native->id))->contains(
            static fn(array $step) => $step['errorClass'] || !empty($step['hasPendingUndo']),
        );
    }

    /**
     * Returns the deadline as a Unix time, or null if there is none. Undos have no deadline.
     *
     * Normally it is the one in the payload. If an operator has retried the dead job, or pushed a copy of a job (a
     * rerun), that one is stale. The first run then computes a new deadline, and the cache keeps it for later runs.
     */
    private function deadline(...$arguments): mixed
    {
        $deadline = $this->native->isUndoing() ? null : parent::retryUntil(...$arguments);
        if (!$deadline) {
            return $deadline;
        }
        $key = "jobqueue:retry-until:{$this->native->id}:{$this->deliveriesBeforeRetry()}";
        if (!$this->isDeadlineStale($deadline, $key)) {
            return $deadline;
        }

        $cache = $this->container->make('cache.store');
        $newDeadline = (int) $cache->remember(
            $key,
            fn(int $renewed) => max(0, $renewed - $this->currentTime()) + self::KEEP_DEADLINE_SECONDS,
            fn() => $this->renewDeadline((int) $deadline),
        );

        return $newDeadline ?: null;
    }

    /** Whether an operator has retried or rerun the job since the deadline in its payload was computed. */
    private function isDeadlineStale(mixed $deadline, string $cacheKey): bool
    {
        if ($this->deliveriesBeforeRetry() !== 0 || Payload::isRerun($this->native)) {
            return true;
        }
        if ($deadline >= $this->currentTime()) {
            return false;
        }

        // The first test misses a job that was cancelled before any worker took it, and then retried. Detecting that
        // costs a query, so it is done only once the deadline has passed.
        return $this->container->make('cache.store')->has($cacheKey) || $this->wasCancelledWhileWaiting();
    }

    /** How often workers had reserved the job when an operator last retried it as a dead job, or 0 if none has. */
    private function deliveriesBeforeRetry(): int
    {
        // `fence` counts all reservations ("deliveries") of the job, and `deliveries` only those since that retry.
        return $this->native->fence - $this->native->deliveries;
    }

    /** Whether the job was cancelled before any worker had taken it. */
    private function wasCancelledWhileWaiting(): bool
    {
        $first = $this->driver->native()->find($this->native->id)->history[0] ?? null;

        return $first && $first['outcome'] === 'stopped' && $first['worker'] === null;
    }

    // ---- Other methods that the worker calls ------------------------------------------------------------------------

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
        $elapsed = (hrtime(true) - $this->reservedAtNs) / 1e9;
        $this->releaseInStore($this->driver->retryAfter - $elapsed);
    }

    /** Unlike the store, Laravel counts a release as an attempt. */
    public function attempts(...$arguments): int
    {
        return $this->native->attempt + $this->native->releases - (int) $this->standsForPreviousAttempt;
    }

    public function getJobId(...$arguments): string
    {
        return $this->native->id;
    }

    /**
     * Returns Laravel's payload. For a failed job, Laravel stores it in failed_jobs, so it gets the additional fields
     * that queue:retry needs to restore the job's arguments and to find its dead job.
     */
    public function getRawBody(...$arguments): string
    {
        if (!$this->failed || !$this->decodedPayload) {
            return (string) Payload::envelopeOf($this->native);
        }
        $fields = $this->decodedPayload + [Payload::ARGUMENTS_FIELD => $this->native->payload['$arguments'] ?? []];
        if ($this->needsDeadJob()) {
            $fields[self::DEAD_ID_FIELD] = $this->native->id;
            $fields[self::DEAD_QUEUE_FIELD] = $this->queue;
        }

        return json_encode($fields, JSON_UNESCAPED_UNICODE);
    }

    /** Decoded once, because Laravel reads it many times for each job. */
    public function payload(...$arguments)
    {
        return $this->decodedPayload ??= parent::payload(...$arguments);
    }

    /**
     * Replaces Laravel's CallQueuedHandler with a subclass that supports steps and checks for open transactions. An
     * application that binds its own CallQueuedHandler keeps it.
     */
    protected function resolve($class, ...$arguments)
    {
        return $class === CallQueuedHandler::class && !$this->container->bound($class)
            ? $this->container->make(GuardedCallQueuedHandler::class, ['job' => $this])
            : parent::resolve($class, ...$arguments);
    }

    // ---- Helpers for running ----------------------------------------------------------------------------------------

    /**
     * Returns a new deadline from the job's retryUntil(), as Laravel's queue:retry does. A job without that method,
     * such as a listener, gets as much time from now as it had from its dispatch.
     */
    private function renewDeadline(int $original): int
    {
        $serialized = $this->payload()['data']['command'] ?? '';
        // If a model is missing, running the job reports that.
        $command = rescue(
            fn() => unserialize(str_starts_with($serialized, 'O:') ? $serialized : decrypt($serialized)),
            report: false,
        );
        // A copy of a job was enqueued later than its deadline was computed, so the time in its payload is used.
        $createdAt = Payload::isRerun($this->native) ? $this->payload()['createdAt'] ?? null : null;

        return is_object($command) && method_exists($command, 'retryUntil')
            ? (int) $this->driver->getJobExpiration($command)
            : $this->currentTime() + $original - ($createdAt ?? $this->native->enqueuedAt->getTimestamp());
    }

    /** Runs the job, and leaves no transaction open. A suspended job returns to the store. */
    private function fireGuarded(array $arguments): void
    {
        $this->fired = $this->running = true;
        try {
            $this->deleteStaleFailedRow();
            try {
                $this->untilSuspended(fn() => parent::fire(...$arguments));
            } finally {
                if ($this->isSuspended()) {
                    $this->checkUndos();
                }
            }
            $this->checkTransactions();
            // A delete() inside a transaction may not have reached the store yet.
            if ($this->deleted) {
                $this->delete();
            }
        } catch (StepException | InvalidStepValue | JobUndone | UndoFailed $e) {
            $this->failWithoutUndo($e); // Another attempt would end in the same way.

            throw $e;
        } finally {
            $this->endRun();
            if ($this->isSuspended()) {
                $this->releaseInStore(0);
            }
        }
    }

    /**
     * Runs before a step starts, and before its progress or result is stored. It throws if a transaction is open, and
     * otherwise restarts the timeout.
     */
    private function atStepBoundary(string $step): void
    {
        if ($this->transactions->isOpen()) {
            throw new \LogicException(
                "Step [$step] cannot be used inside a database transaction, " .
                    'because a rollback would not undo it. Put the transaction inside the step.',
            );
        }
        $this->restartAlarm();
    }

    /** queue:work enforces the timeout with an alarm, which each step and checkpoint restarts. */
    private function restartAlarm(): void
    {
        if (!$this->inPool && function_exists('pcntl_alarm') && is_callable(pcntl_signal_get_handler(SIGALRM))) {
            $remaining = pcntl_alarm(0);
            // The first call works out the job's timeout: what remains of Laravel's alarm, plus the time elapsed.
            $this->jobTimeoutSeconds ??= $remaining
                ? $remaining + (int) round((hrtime(true) - $this->reservedAtNs) / 1e9)
                : 0;
            pcntl_alarm((int) ceil($this->stepTimeout ?? $this->jobTimeoutSeconds));
        }
    }

    // ---- Helpers for storing the outcome ----------------------------------------------------------------------------

    /**
     * Whether the failed job must stay in the store although a failed-job driver of Laravel records it too.
     *
     * - With FailedJobTable, every job stays, for its history.
     * - A cancelled job has no other record.
     * - Deleting a child job, which has a flowId, would tell its parent that it has succeeded.
     * - A job with steps needs their stored results when it is retried.
     */
    private function needsDeadJob(): bool
    {
        return $this->usesFailedJobTable ||
            $this->cancelled ||
            $this->native->flowId !== null ||
            self::hasSteps($this->payload()['data']['commandName'] ?? null);
    }

    /** Deletes the row that a dead job still has in failed_jobs if it was retried in the dashboard. */
    private function deleteStaleFailedRow(): void
    {
        $wasRetried = $this->deliveriesBeforeRetry() > 0;
        $failer = $wasRetried ? $this->container->make('queue.failer') : null;
        if ($failer instanceof FailedJobTable || $failer instanceof FailedJobs) {
            rescue(fn() => $failer->forgetRow((string) $this->uuid()));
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

    /**
     * Settles the job as released, and records the attempt's exception if there is one.
     *
     * A cancelled job becomes dead instead. Its exception is left out, because PoolWorker would conclude from it that
     * Laravel has already failed the job, and would not call failed().
     */
    private function releaseInStore(int|float $seconds): void
    {
        $error = !$this->settled && $this->thrown && !$this->native->isCancelled() ? $this->thrown : null;
        $this->settle(fn() => $this->native->release(max(0, $seconds), $error), $error);
    }

    private function isInTransaction(): bool
    {
        return $this->running && $this->transactions->isOpen();
    }

    /** Whether Laravel has raised $error because of earlier attempts, without running the job this time. */
    private function isCausedByEarlierAttempt(?\Throwable $error): bool
    {
        return $error instanceof TimeoutExceededException
            ? $this->standsForPreviousAttempt
            : $error instanceof MaxAttemptsExceededException && !$this->fired;
    }

    /**
     * If the last attempt ended its process, adds the cause and stack trace to Laravel's "attempted too many times".
     * The exception is changed in place, because Laravel goes on to throw and report it.
     */
    private static function addLastError(\Throwable $e, JobInfo $info): void
    {
        $last = last($info->history);
        if (
            $info->failures + $info->crashes === 0 ||
            !in_array($last['outcome'] ?? null, ['timed_out', 'crashed', 'exited', 'lease_lost'], true)
        ) {
            return;
        }
        $cause = $last['message'] ?? $last['outcome'];
        (new \ReflectionProperty($e, 'message'))->setValue($e, "{$e->getMessage()} Last error: $cause");
        // A worker whose reservation (lease) expired has stored no error, so lastError is that of an older attempt.
        RecordedException::applyTrace($e, $last['outcome'] === 'lease_lost' ? null : $info->lastError);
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
            // Tell the extension how to record this run: as no attempt at all, or as one that timed out.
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
}
