<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Pool;

use Illuminate\Container\Container;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Events\WorkerIdle;
use Illuminate\Queue\Events\WorkerStarting;
use Illuminate\Queue\TimeoutExceededException;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Queue\WorkerStopReason;
use Illuminate\Support\Arr;
use JobQueue\Event;
use JobQueue\Internal\JobInternals;
use JobQueue\Internal\QueueInternals;
use JobQueue\Internal\WorkerInternals;
use JobQueue\Job as NativeJob;
use JobQueue\JobInfo;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Failure\DeadJob;
use JobQueue\Laravel\Failure\UniqueLocks;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Queue;
use JobQueue\Laravel\WorkerListeners;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\RecordedException;
use JobQueue\Shared\MasterStart;
use JobQueue\State;
use JobQueue\Worker as NativeWorker;

/**
 * Laravel's worker, driven by the extension's process pool (JobQueue\Worker) instead of by daemon().
 *
 * Each child has its own copy of this object and runs the parts of daemon()'s loop from the pool's callbacks:
 * startChild(), then prepareForJob() and handleJob() for each job, and finally stopChild().
 *
 * A timeout reaches Laravel in one of two ways: at once in interruptJob() or, if the child had to be killed before any
 * PHP code could run, at the job's next delivery in reportEarlierTimeout().
 *
 * The class has dynamic properties because only Laravel 13 declares jobsProcessed and lastJobProcessedAt.
 *
 * @internal
 * @property int $jobsProcessed
 * @property float $lastJobProcessedAt
 */
#[\AllowDynamicProperties]
final class PoolWorker extends Worker
{
    /**
     * How long the checks of prepareForJob() stay valid while a child waits: 30 ms. A job that arrives just after the
     * child became idle then does not repeat them. ControlFlags caches Laravel's flags for another 30 ms, so a pause, a
     * restart or maintenance mode applies within the documented 60 ms.
     */
    private const CHECKS_VALID_FOR_NS = 30_000_000;

    /** How long to remember that a timeout was reported. It has to outlast the job's remaining attempts. */
    private const TIMEOUT_MARKER_SECONDS = 30 * 86400;

    private NativeWorker $pool;

    private ControlFlags $flags;

    private TransactionGuard $transactions;

    private string $connectionName;

    /**
     * The timestamp of the last queue:restart before the master started. A different one means a new request.
     *
     * @var int|null
     */
    private mixed $lastRestart = null;

    /** When the master started, as a Unix time. */
    private float $masterStartedAt;

    private int $startedAtNs;
    private bool $childStarted = false;

    /** The hrtime() until which prepareForJob() may skip its checks. 0 makes it repeat them. */
    private int $checksValidUntilNs = 0;

    private bool $restartRequested = false;

    /** Whether no job has arrived since prepareForJob() last asked for one, so that WorkerIdle is due. */
    private bool $isIdleEventDue = false;

    /** The job that a timeout would interrupt now. Null between jobs and during replayTimeout(). */
    private ?Job $interruptibleJob = null;

    /** @var array{int, ?string}|null the exit status and WorkerStopReason value, once this child is to be replaced */
    private ?array $exitStatusAndReason = null;

    /**
     * @param Worker $laravelWorker the worker that queue:work would use, whose dependencies this one shares
     * @param Queue $driver the queue connection to serve
     * @param string $queueNames comma-separated, highest priority first
     * @param Application&Container $app
     */
    public function __construct(
        private readonly Application $app,
        Worker $laravelWorker,
        private readonly Queue $driver,
        private readonly string $queueNames,
        private readonly WorkerOptions $workerOptions,
    ) {
        parent::__construct(
            $laravelWorker->manager,
            $laravelWorker->events,
            $laravelWorker->exceptions,
            fn() => $this->flags->remember('down', ($laravelWorker->isDownForMaintenance)(...)),
            $laravelWorker->resetScope,
        );
        $this->connectionName = $driver->getConnectionName();
        $this->flags = new ControlFlags($this->events);
        $this->transactions = $app->make(TransactionGuard::class);
        $this->jobsProcessed = 0;
        $this->startedAtNs = hrtime(true);
        $this->masterStartedAt = MasterStart::share();
    }

    /**
     * Runs the pool until it stops and returns the exit status. Only the master process returns.
     *
     * @param array<string, mixed> $poolOptions options of JobQueue\Worker, including `processes` and `preload`; null
     *     values are ignored
     * @param \Closure(Event): void $onScaled called in a child after autoscaling has changed the number of children
     * @throws \ValueError if an option or the environment is unsuitable
     */
    public function runPool(array $poolOptions, \Closure $onScaled): int
    {
        $this->checkRequirements();

        // The pool emits 'looping' before each job, and starts none if the listener returns false. It emits 'idle' when
        // a child runs out of jobs.
        $handler = new Handler($this->handleJob(...), $this->handleDeadJob(...));
        $this->pool = (new PoolFactory($this->app, $this->events, $this->driver))
            ->create($poolOptions, $this->workerOptions)
            ->resolver(static fn(string $name) => str_starts_with($name, Queue::PREFIX) ? $handler : null)
            ->on('child.started', fn() => $this->betweenJobs($this->startChild(...)))
            ->on('idle', fn() => rescue(fn() => $this->betweenJobs($this->prepareForJob(...)), report: false))
            ->on('looping', fn() => $this->betweenJobs($this->prepareForJob(...)))
            ->on('worker.scaled', $onScaled)
            ->on('child.stopping', fn() => $this->betweenJobs(fn() => rescue($this->stopChild(...))));
        if ($this->driver->tracing) {
            WorkerTracing::flushWith($this->pool);
        }

        return $this->pool->run(array_map($this->driver->getQueue(...), explode(',', $this->queueNames)));
    }

    /** @throws \ValueError if the pool cannot run in this process */
    private function checkRequirements(): void
    {
        if (!extension_loaded('pcntl') || !extension_loaded('posix')) {
            throw new \ValueError(
                'jobqueue:work needs the pcntl and posix extensions. Install them, or use queue:work.',
            );
        }
        if (isset(static::$popCallbacks[$this->name])) {
            throw new \ValueError(
                "jobqueue:work cannot apply the popUsing() callback of the [$this->name] worker. Use queue:work.",
            );
        }
        foreach ($this->app->make('db')->getConnections() as $name => $connection) {
            if ($connection->transactionLevel() > 0) {
                throw new \ValueError(
                    "jobqueue:work cannot fork during a transaction on [$name]. Commit it, or use --processes=0.",
                );
            }
        }
    }

    // ---- The life of a child ----------------------------------------------------------------------------------------

    private function startChild(): void
    {
        $this->transactions->workerStarted();
        $this->app->make(WorkerListeners::class)->workOn($this->connectionName);
        // The master does not read this timestamp, because its children would inherit the connection to the cache.
        $lastRestart = $this->getTimestampOfLastQueueRestart();
        // A time in the future comes from a wrong clock, and would restart every new worker until then.
        $isPending = $lastRestart > $this->masterStartedAt && $lastRestart <= time();
        $this->lastRestart = $isPending ? null : $lastRestart;
        $this->app->instance('queue.worker', $this);
        $this->callInherited('listenForSignals');
        if (class_exists(WorkerStarting::class)) {
            $this->events->dispatch(new WorkerStarting($this->connectionName, $this->queueNames, $this->workerOptions));
        }
        $this->childStarted = true;
    }

    /**
     * Does what daemon() does between two jobs, and returns whether this child may start a job. It exits the process if
     * the child has to stop. It also runs when the child becomes idle, so that Looping listeners clean up right after a
     * job.
     */
    private function prepareForJob(): bool
    {
        $this->exitIfChildMustStop();
        if ($this->restartPoolIfFlagged()) {
            return false;
        }
        if (hrtime(true) < $this->checksValidUntilNs) {
            return true;
        }
        $this->raiseIdleEvent();
        if (!$this->daemonShouldRun($this->workerOptions, $this->connectionName, $this->queueNames)) {
            return false;
        }
        if ($this->resetScope) {
            ($this->resetScope)();
        }
        $mayTakeJob = $this->simulatePop();
        $this->isIdleEventDue = true;
        $this->checksValidUntilNs = $mayTakeJob ? (int) hrtime(true) + self::CHECKS_VALID_FOR_NS : 0;

        return $mayTakeJob;
    }

    /** Returns the job's result, for a parent job that waits for it. */
    private function handleJob(NativeJob $native): mixed
    {
        JobInternals::onInterrupt($native, $this->interruptJob(...));
        $this->isIdleEventDue = false;
        $this->checksValidUntilNs = 0;
        $this->interruptibleJob = $job = new Job($this->app, $this->driver, $native, $this->transactions, inPool: true);
        $this->jobsProcessed++;
        try {
            if (JobInternals::hasDoneMark($native)) {
                $job->delete(); // Laravel's drivers would not have delivered it again, so it raises no events.

                return null;
            }
            $this->raiseAfterJobPopEvent($this->connectionName, $job);
            $this->runJob($job, $this->connectionName, $this->workerOptions);
        } catch (\Throwable $e) {
            // runJob() catches the job's exceptions, so Laravel itself has failed, perhaps because a deployment has
            // removed its files. queue:work would exit, and so does this child.
            $this->exitStatusAndReason = [self::EXIT_ERROR, null];
            $this->exceptions->report($e);
        } finally {
            $this->interruptibleJob = null;
            $this->lastJobProcessedAt = hrtime(true) / 1e9;
            $job->abandon(); // Releases the job, unless it has been deleted, released or failed.
            $job->forgetExceptions();
        }

        return $job->result;
    }

    private function stopChild(): void
    {
        // This runs after the application's listeners and shutdown functions, which may connect again.
        register_shutdown_function($this->disconnectDatabases(...));
        $this->raiseIdleEvent();
        if ($this->childStarted) {
            // Pass on a pending queue:restart. The child that replaces this one would read its timestamp into
            // $lastRestart, and so take it for an old request.
            rescue($this->restartPoolIfFlagged(...), report: false);
        }
        [$status, $reason] =
            $this->exitStatusAndReason ??
            ($this->findOwnReasonToExit() ?? [self::EXIT_SUCCESS, $this->poolStopReason()]);
        $this->callInherited('stop', [
            'status' => $status,
            'reason' => $reason && enum_exists(WorkerStopReason::class) ? WorkerStopReason::tryFrom($reason) : null,
        ]);
        $this->app->terminate();
    }

    /** A child does not free the objects that it has inherited, so MariaDB would log its connections as aborted. */
    private function disconnectDatabases(): void
    {
        foreach ($this->app->make('db')->getConnections() as $connection) {
            $connection->disconnect();
        }
        gc_collect_cycles(); // A statement in the trace of a job's exception keeps its connection open.
    }

    /**
     * Calls code that runs outside any job, and rolls back the transactions that it leaves open. If it throws, for
     * example during an outage of the cache, the pool backs off and repeats it.
     *
     * @template T
     * @param \Closure(): T $callback
     * @return T
     */
    private function betweenJobs(\Closure $callback): mixed
    {
        try {
            return $callback();
        } catch (\Throwable $e) {
            $shouldReport = WorkerInternals::backOff($this->pool, $e);
            if ($shouldReport) {
                rescue(fn() => $this->exceptions->report($e), report: false);
            }

            throw $e;
        } finally {
            $this->transactions->rollBackAndReport();
        }
    }

    private function raiseIdleEvent(): void
    {
        if ($this->isIdleEventDue && class_exists(WorkerIdle::class)) {
            $this->events->dispatch(new WorkerIdle($this->connectionName, $this->queueNames, $this->workerOptions));
        }
        $this->isIdleEventDue = false;
    }

    private function exitIfChildMustStop(): void
    {
        $this->exitStatusAndReason ??= $this->findOwnReasonToExit();
        if ($this->exitStatusAndReason) {
            // Pass on a pending queue:restart first. Otherwise the master could fork a replacement with the old code,
            // which could take a job before stopChild() requests the restart.
            rescue($this->restartPoolIfFlagged(...), report: false);

            exit(); // The pool calls stopChild(), and replaces the child unless the pool itself is stopping.
        }
    }

    /** @return array{int, ?string}|null the exit status and WorkerStopReason value */
    private function findOwnReasonToExit(): ?array
    {
        $options = $this->workerOptions;

        return match (true) {
            // startChild() has thrown.
            !$this->childStarted => [self::EXIT_ERROR, null],
            // @phpstan-ignore nullCoalesce.property (older versions of Laravel lack it)
            $this->lostConnection ?? false => [self::EXIT_SUCCESS, 'lost_connection'],
            $this->shouldQuit => [self::EXIT_SUCCESS, 'interrupted'],
            $this->jobsProcessed > 0 && $this->memoryExceeded($options->memory) => [
                static::$memoryExceededExitCode ?? self::EXIT_MEMORY_LIMIT,
                'memory',
            ],
            default => null,
        };
    }

    /** The WorkerStopReason value for a child that the pool has told to exit. */
    private function poolStopReason(): ?string
    {
        $options = $this->workerOptions;
        $isRestart =
            $this->restartRequested ||
            rescue(fn() => parent::queueShouldRestart($this->lastRestart), report: false) === true;

        return match (true) {
            $isRestart => 'restart_signal',
            $options->maxTime > 0 && (hrtime(true) - $this->startedAtNs) / 1e9 >= $options->maxTime => 'max_time',
            $options->maxJobs > 0 && $this->jobsProcessed >= $options->maxJobs => 'max_jobs',
            (bool) $options->stopWhenEmpty => 'empty',
            // @phpstan-ignore nullCoalesce.property (older versions of Laravel lack it)
            ($options->stopWhenEmptyFor ?? 0) > 0 => 'empty_for',
            default => null,
        };
    }

    /**
     * Calls a method whose parameters differ between Laravel versions, passing by name the arguments that it declares.
     *
     * @param array<string, mixed> $arguments
     */
    private function callInherited(string $method, array $arguments = []): void
    {
        $arguments += [
            'connectionName' => $this->connectionName,
            'queue' => $this->queueNames,
            'options' => $this->workerOptions,
        ];
        $declared = array_column((new \ReflectionMethod($this, $method))->getParameters(), null, 'name');
        $this->$method(...array_intersect_key($arguments, $declared));
    }

    // ---- queue:restart and queue:pause ------------------------------------------------------------------------------

    /**
     * Restarts the pool if this child sees the flag of queue:restart for the first time, and returns whether it did.
     */
    private function restartPoolIfFlagged(): bool
    {
        if ($this->restartRequested || !$this->queueShouldRestart($this->lastRestart)) {
            return false;
        }
        $this->restartRequested = true;
        $this->pool->restart();

        return true;
    }

    protected function queueShouldRestart($lastRestart, mixed ...$arguments)
    {
        return $this->flags->remember('restart', fn() => parent::queueShouldRestart($lastRestart, ...$arguments));
    }

    /** Returns false if all queues are paused. */
    private function simulatePop(): bool
    {
        $this->prefetchPauseFlags();
        $probe = new PopProbe($this->connectionName);
        $this->getNextJob($probe, $this->queueNames);

        return $probe->popped;
    }

    /**
     * Loads the pause flags into $this->flags, so that an outage of the cache throws here. getNextJob() would catch the
     * exception, report it every time and sleep.
     */
    private function prefetchPauseFlags(): void
    {
        $queues = explode(',', $this->queueNames);
        if (method_exists(parent::class, 'getPausedQueues')) {
            $this->getPausedQueues($this->connectionName, $queues);
        } elseif (method_exists(parent::class, 'queuePaused')) {
            foreach ($queues as $queue) {
                $this->queuePaused($this->connectionName, $queue);
            }
        }
    }

    /**
     * Called by Laravel 12. queue:pause records a pause both in Laravel's cache and in the store. `jobqueue resume`
     * clears only the store, so the flag in the cache counts only if the store agrees. The dispatcher also stops
     * fetching from a paused queue, but this check lets a child notice the pause sooner.
     */
    protected function queuePaused($connectionName, $queue, mixed ...$arguments)
    {
        return $this->flags->remember(
            "paused:$queue",
            fn() => parent::queuePaused($connectionName, $queue, ...$arguments) &&
                QueueInternals::isPaused($this->driver->native(), $queue),
        );
    }

    /**
     * The equivalent of queuePaused() in Laravel 13.
     *
     * @param string $connectionName
     * @param list<string> $queues
     * @return list<string>
     */
    protected function getPausedQueues($connectionName, $queues, mixed ...$arguments)
    {
        return $this->flags->remember('paused', function () use ($connectionName, $queues, $arguments): array {
            /** @var array<string> $paused */
            // @phpstan-ignore staticMethod.notFound (since Laravel 13)
            $paused = parent::getPausedQueues($connectionName, $queues, ...$arguments);

            return array_values(
                array_filter($paused, fn($queue) => QueueInternals::isPaused($this->driver->native(), $queue)),
            );
        });
    }

    // ---- Jobs that have failed outside Laravel ----------------------------------------------------------------------

    /**
     * Fails a job that jobqueue rather than Laravel gave up on, so that its batch and locks are updated. A cancelled
     * job is no failure, and passes through the worker only to release a unique lock, which may be in a tenant's cache.
     */
    private function handleDeadJob(JobInfo $info, ?\Throwable $cause): void
    {
        if ($info->state !== State::Dead || Payload::envelopeOf($info) === null) {
            return;
        }
        $job = new DeadJob($this->app, $info, $this->connectionName, $cause);
        $needsWorker = $job->isCancelled()
            ? UniqueLocks::isUnique($job->payload())
            : !DeadJob::wasFailedByLaravel($info);
        if (!$needsWorker) {
            return;
        }
        $this->checksValidUntilNs = 0;
        if ($this->resetScope) {
            ($this->resetScope)();
        }
        $this->runJob($job, $this->connectionName, $this->workerOptions);
    }

    /**
     * Also reports two failures that Laravel could not see when they happened:
     * - jobqueue itself has ended the job (see handleDeadJob()).
     * - The previous attempt timed out, and its process was killed.
     *
     * They are reported here because Laravel calls this method right after JobProcessing, whose listeners restore the
     * job's tenant and context. The application sees the same events as for a job without tries left.
     */
    protected function markJobAsFailedIfAlreadyExceedsMaxAttempts($connectionName, $job, $maxTries, mixed ...$arguments)
    {
        if ($job instanceof DeadJob && $job->isCancelled()) {
            rescue(fn() => $this->app->make(UniqueLocks::class)->releaseCancelled($job->info, $job->payload()));
            $job->delete(); // Laravel then raises JobProcessed without running the job. The store keeps it.

            return;
        }
        if ($job instanceof DeadJob) {
            $job->fail($job->error);

            throw $job->error;
        }
        if ($job instanceof Job) {
            $this->reportEarlierTimeout($job);
        }
        parent::markJobAsFailedIfAlreadyExceedsMaxAttempts($connectionName, $job, $maxTries, ...$arguments);
    }

    // ---- Timeouts ---------------------------------------------------------------------------------------------------

    /**
     * The extension calls this when the running job times out, or is cancelled or shut down by force. After a timeout,
     * Laravel's timeout handler runs first. The process is then killed without unwinding, so that no catch block,
     * finally block or destructor commits partial work.
     *
     * @param array{location: string, trace: string} $place where the job was interrupted
     */
    private function interruptJob(bool $timedOut, array $place): void
    {
        try {
            if ($timedOut && $this->interruptibleJob) {
                $error = RecordedException::applyTrace(
                    parent::timeoutExceededException($this->interruptibleJob),
                    $place,
                );
                $this->interruptibleJob->thrown = $error; // for the job's history in the store
                $this->interruptibleJob->timeoutError = $error; // for Laravel, through timeoutExceededException()
                $this->runTimeoutHandler($this->interruptibleJob);
            }
        } catch (\Throwable $e) {
            // The application has asked Laravel to throw timeouts into the job instead of killing the process.
            if ($e instanceof TimeoutExceededException && !Job::timeoutKillsProcess()) {
                throw $e;
            }
            $this->interruptibleJob->abandon();
            rescue(fn() => $this->exceptions->report($e), report: false);
        }
        posix_kill(posix_getpid(), SIGKILL);
    }

    /**
     * Laravel keeps its timeout logic in a SIGALRM handler. This method has Laravel register that handler, cancels the
     * alarm because the pool enforces the timeout, and calls the handler directly.
     */
    private function runTimeoutHandler(Job $job): void
    {
        $this->callInherited('registerTimeoutHandler', ['job' => $job]);
        $this->resetTimeoutHandler();
        /** @var callable $handler */
        $handler = pcntl_signal_get_handler(SIGALRM);
        pcntl_signal(SIGALRM, SIG_DFL);
        $handler(SIGALRM);
    }

    /**
     * Laravel's timeout handler calls this last, to end the process. It does nothing during replayTimeout(), where the
     * timeout happened in an earlier process.
     */
    public function kill(mixed ...$arguments)
    {
        // @phpstan-ignore return.never (Laravel's handler does nothing after this call)
        if ($this->interruptibleJob) {
            $this->interruptibleJob->abandon();
            parent::kill(...$arguments);
        }
    }

    /** Prefers the exception whose stack trace shows where the job was when it timed out. */
    protected function timeoutExceededException($job, mixed ...$arguments)
    {
        /** @var TimeoutExceededException */
        return $job->timeoutError ?? parent::timeoutExceededException($job, ...$arguments);
    }

    /** @throws TimeoutExceededException if the previous attempt's timeout has failed the job */
    private function reportEarlierTimeout(Job $job): void
    {
        $native = $job->native();
        if ($native->failures === 0) {
            return;
        }
        $info = $this->driver->native()->find($native->id);
        if (!$info || !$this->claimUnreportedTimeout($info)) {
            return;
        }
        $job->timeoutError = RecordedException::applyTrace(parent::timeoutExceededException($job), $info->lastError);
        $this->replayTimeout($job);
        if ($job->hasFailed()) {
            throw $this->timeoutExceededException($job);
        }
    }

    /** Whether the job's last attempt was a timeout that Laravel has not seen. Returns true only once for each. */
    private function claimUnreportedTimeout(JobInfo $info): bool
    {
        $previous = Arr::last($info->history);
        // If PHP code had handled the timeout, the attempt would have recorded the class of Laravel's exception.
        $isUnreportedTimeout = $previous && $previous['outcome'] === 'timed_out' && $previous['class'] === null;
        if (!$isUnreportedTimeout) {
            return false;
        }

        // If this run is suspended, it adds nothing to the history, and the next delivery finds the same timeout. A
        // marker in the cache prevents a second report. The marker identifies the attempt by its end time, because
        // queue:retry resets the attempt numbers.
        $marker = "jobqueue:timeout:$info->id:{$previous['ended']->format('Uv')}";

        return (bool) $this->cache->add($marker, true, self::TIMEOUT_MARKER_SECONDS);
    }

    /** Runs Laravel's timeout handler for the job's previous attempt, without ending this process. */
    private function replayTimeout(Job $job): void
    {
        $this->interruptibleJob = null; // Makes kill() do nothing.
        $job->standsForPreviousAttempt = true;
        rescue(fn() => $this->runTimeoutHandler($job));
        $this->interruptibleJob = $job;
        $job->standsForPreviousAttempt = false;
    }
}
