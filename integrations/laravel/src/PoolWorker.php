<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Events\WorkerIdle;
use Illuminate\Queue\Events\WorkerStarting;
use Illuminate\Queue\TimeoutExceededException;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Queue\WorkerStopReason;
use JobQueue\Event;
use JobQueue\Job as NativeJob;
use JobQueue\JobInfo;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\State;
use JobQueue\Worker as NativeWorker;

/**
 * Laravel's worker, driven by the extension's process pool (JobQueue\Worker) instead of by daemon().
 *
 * The process that calls runPool() becomes the master. It forks and supervises the children, which run the jobs.
 * Each child has its own copy of this object and runs the inherited steps of daemon() from the pool's callbacks. Laravel alone
 * decides whether a job is retried or failed; the pool only delivers jobs and counts attempts.
 *
 * @internal
 */
#[\AllowDynamicProperties] // jobsProcessed and lastJobProcessedAt are declared by Laravel 13 only
final class PoolWorker extends Worker
{
    /** Seconds before the first, second, ... redelivery of a job whose process died, capped by retry_after. */
    private const CRASH_BACKOFF = [0, 1, 5, 15, 60];

    /** How long a child may wait for its next job before it has to repeat the checks of prepareForJob(). */
    private const PREPARED_FOR_NS = 50_000_000;

    /** How long to remember that a timeout was reported. It has to outlast the job's remaining attempts. */
    private const TIMEOUT_MARKER_SECONDS = 30 * 86400;

    private NativeWorker $pool;
    private ControlFlags $flags;
    private string $connectionName;
    private bool $singleProcess;
    private mixed $lastRestart;
    private int $startedAtNs;
    private int $preparedUntilNs = 0;
    private bool $awaitingJob = false;
    private ?Job $runningJob = null;

    /** @var array{int, ?string}|null the exit status and WorkerStopReason value, once this child has decided to stop */
    private ?array $stopCause = null;

    /** @param string $queueNames comma-separated, highest priority first */
    public function __construct(
        private readonly Application $app,
        Worker $stock,
        private readonly Queue $driver,
        private readonly string $queueNames,
        private readonly WorkerOptions $workerOptions,
    ) {
        parent::__construct($stock->manager, $stock->events, $stock->exceptions, $stock->isDownForMaintenance, $stock->resetScope);
        $this->connectionName = $driver->getConnectionName();
        $this->flags = new ControlFlags($this->events);
        $this->jobsProcessed = 0;
    }

    /**
     * Runs the pool until it stops and returns the exit status. Only the master process returns.
     *
     * @param array<string, mixed> $poolOptions options of JobQueue\Worker, including `processes` and `preload`; null values are ignored
     * @param \Closure(Event): void $onScaled called in a child after autoscaling has changed the number of children
     * @throws \ValueError if an option or the environment is unsuitable
     */
    public function runPool(array $poolOptions, \Closure $onScaled): int
    {
        if (! extension_loaded('pcntl') || ! extension_loaded('posix')) {
            throw new \ValueError('jobqueue:work needs the pcntl and posix extensions. Install them, or use queue:work.');
        }
        if (isset(static::$popCallbacks[$this->name])) {
            throw new \ValueError("jobqueue:work cannot apply the popUsing() callback of the [$this->name] worker. Use queue:work.");
        }
        $this->singleProcess = (int) $poolOptions['processes'] === 1 && (int) ($poolOptions['maxProcesses'] ?? 0) <= 1;
        $this->startedAtNs = hrtime(true);
        // Read before forking: a replacement child runs code that is as old as the master's.
        $this->lastRestart = $this->getTimestampOfLastQueueRestart();

        $connections = $poolOptions['preload'] ? new ApplicationConnections($this->app) : null;
        $handler = new Handler($this->handleJob(...), $this->handleDeadJob(...));
        $this->pool = (new NativeWorker($this->driver->native(), ...$this->nativeOptions($poolOptions)))
            ->resolver(static fn (string $name) => str_starts_with($name, Queue::PREFIX) ? $handler : null)
            ->on('child.started', fn () => $this->stopOnError(fn () => $this->startChild($connections)))
            ->on('idle', fn () => $this->stopOnError($this->prepareForJob(...)))
            ->on('looping', fn () => $this->stopOnError($this->prepareForJob(...)))
            ->on('worker.scaled', $onScaled)
            ->on('job.crashed', $this->reportCrash(...))
            ->on('child.stopping', fn () => $this->stopOnError($this->stopChild(...)));
        if ($this->driver->tracing) {
            WorkerTracing::flushWith($this->pool);
        }
        $connections?->closeBeforeFork();

        try {
            return $this->pool->run(array_map($this->driver->getQueue(...), explode(',', $this->queueNames)));
        } finally {
            $connections?->restore();
        }
    }

    /**
     * Laravel's timeout handler calls this last, to end the process. When failedByEarlierTimeout()
     * runs that handler, the process that timed out is already gone. No job is running in this
     * process, so it is not killed.
     */
    public function kill($status = 0, $options = null, $reason = null, $connectionName = null, $queue = null)
    {
        if ($this->runningJob) {
            $this->runningJob->abandon();
            parent::kill(...func_get_args());
        }
    }

    protected function queueShouldRestart($lastRestart)
    {
        return $this->flags->remember('restart', fn () => parent::queueShouldRestart($lastRestart));
    }

    /** Called by Laravel 12. */
    protected function queuePaused($connectionName, $queue)
    {
        return $this->flags->remember("paused:$queue", fn () => parent::queuePaused($connectionName, $queue));
    }

    /** Called by Laravel 13. */
    protected function getPausedQueues($connectionName, $queues)
    {
        return $this->flags->remember('paused', fn () => parent::getPausedQueues($connectionName, $queues));
    }

    private function nativeOptions(array $poolOptions): array
    {
        $options = $this->workerOptions;

        return array_filter($poolOptions + [
            'name' => $options->name,
            'timeout' => max($options->timeout, 0),
            'sleep' => $options->sleep,
            'rest' => $options->rest,
            'maxJobs' => $options->maxJobs,
            'maxTime' => $options->maxTime,
            'stopWhenEmpty' => (bool) $options->stopWhenEmpty,
            'stopWhenEmptyFor' => $options->stopWhenEmpty ? 0 : $options->stopWhenEmptyFor ?? 0,
            'lease' => min($this->driver->retryAfter, 30),
            'backoff' => array_map(fn (int $seconds) => min($seconds, $this->driver->retryAfter), self::CRASH_BACKOFF),
            // By default, the pool stores a start in advance only for a job's final attempt. Here
            // Laravel counts the tries, so any attempt may be the final one. With every start
            // stored, exactly the running jobs lose an attempt when the whole worker is killed.
            'recordStarts' => true,
            'forwardSignals' => true,
            // Laravel limits tries and memory, and prints the output.
            'tries' => 0,
            'memory' => 0,
            'output' => 'quiet',
        ], static fn ($value) => $value !== null);
    }

    private function startChild(?ApplicationConnections $connections): void
    {
        $connections?->restore();
        $this->app->instance('queue.worker', $this);
        $this->callInherited('listenForSignals');
        if (class_exists(WorkerStarting::class)) {
            $this->events->dispatch(new WorkerStarting($this->connectionName, $this->queueNames, $this->workerOptions));
        }
    }

    /**
     * Runs the steps of daemon() that come between two jobs, and returns whether this child may start a job. It also runs when
     * the child becomes idle, so that Looping listeners clean up right after a job.
     */
    private function prepareForJob(): bool
    {
        if ($this->stopCause ??= $this->findStopCause()) {
            $this->requestStop();

            return false;
        }
        if (hrtime(true) < $this->preparedUntilNs) {
            return true;
        }
        $this->raiseIdleEvent();
        if (! $this->daemonShouldRun($this->workerOptions, $this->connectionName, $this->queueNames)) {
            return false;
        }
        if ($this->resetScope) {
            ($this->resetScope)();
        }
        $this->getNextJob($probe = new PopProbe($this->connectionName), $this->queueNames);
        $this->awaitingJob = true;
        $this->preparedUntilNs = $probe->popped ? hrtime(true) + self::PREPARED_FOR_NS : 0;

        return $probe->popped;
    }

    private function raiseIdleEvent(): void
    {
        if ($this->awaitingJob && class_exists(WorkerIdle::class)) {
            $this->events->dispatch(new WorkerIdle($this->connectionName, $this->queueNames, $this->workerOptions));
        }
        $this->awaitingJob = false;
    }

    private function handleJob(NativeJob $native): void
    {
        $native->onInterrupt($this->interruptJob(...));
        $this->awaitingJob = false;
        $this->preparedUntilNs = 0;
        if ($this->failedByEarlierTimeout($native)) {
            return;
        }

        $this->runningJob = $job = new Job($this->app, $this->driver, $native);
        $this->jobsProcessed++;
        try {
            $this->raiseAfterJobPopEvent($this->connectionName, $job);
            $this->runJob($job, $this->connectionName, $this->workerOptions);
        } catch (\Throwable $e) {
            $this->exceptions->report($e);
        } finally {
            $this->runningJob = null;
            $this->lastJobProcessedAt = hrtime(true) / 1e9;
            $job->abandon();
        }
    }

    /** Kills this process without unwinding, so that no catch block, finally block or destructor commits partial work. */
    private function interruptJob(bool $timedOut): void
    {
        try {
            if ($timedOut && $this->runningJob) {
                $this->runTimeoutHandler($this->runningJob);
            }
        } catch (\Throwable $e) {
            if ($e instanceof TimeoutExceededException && ! (static::$killOnTimeout ?? true)) {
                throw $e;
            }
            $this->runningJob->abandon();
            rescue(fn () => $this->exceptions->report($e), report: false);
        }
        posix_kill(getmypid(), SIGKILL);
    }

    /**
     * Laravel keeps its timeout logic in a SIGALRM handler. This method has Laravel register that
     * handler, cancels the alarm because the pool enforces the timeout, and calls the handler
     * directly.
     */
    private function runTimeoutHandler(Job $job): void
    {
        $this->callInherited('registerTimeoutHandler', ['job' => $job]);
        $this->resetTimeoutHandler();
        $handler = pcntl_signal_get_handler(SIGALRM);
        pcntl_signal(SIGALRM, SIG_DFL);
        $handler(SIGALRM);
    }

    /**
     * A job that times out inside a blocking call is killed before any PHP code can run. Laravel learns of that timeout here,
     * at the next delivery. Returns whether it has failed the job.
     */
    private function failedByEarlierTimeout(NativeJob $native): bool
    {
        if ($native->failures === 0) {
            return false;
        }
        $previous = last($this->driver->native()->find($native->id)->history ?? []);
        // A release adds no history entry, so later deliveries see the same timeout. The cache key prevents a second report.
        // It contains the time, because retrying a dead job resets its counters.
        if (($previous['outcome'] ?? null) !== 'timed_out'
            || ! $this->cache->add("jobqueue:timeout:$native->id:{$previous['ended']->format('Uv')}", true, self::TIMEOUT_MARKER_SECONDS)) {
            return false;
        }
        $job = new Job($this->app, $this->driver, $native, previousAttempt: true);
        rescue(fn () => $this->runTimeoutHandler($job));

        return $job->hasFailed();
    }

    /** Fails a job that jobqueue rather than Laravel gave up on, such as a cancelled one, so that its batch and locks are updated. */
    private function handleDeadJob(JobInfo $info, ?\Throwable $cause): void
    {
        if ($info->state !== State::Dead || $info->reason === 'failed_by_handler' || ! is_string($info->payload)) {
            return;
        }
        $this->preparedUntilNs = 0;
        $job = new DeadJob($this->app, $info, $this->connectionName);
        rescue(fn () => $job->fail(new \RuntimeException("The job was removed from its queue: $info->reason.", 0, $cause)));
    }

    /** The pool hides a crash from the process supervisor, so the application's log has to show it. */
    private function reportCrash(Event $event): void
    {
        $this->app['log']->error("The process running job {$event->job->name} ({$event->job->id}) crashed.", $event->data);
    }

    /** @return array{int, string}|null */
    private function findStopCause(): ?array
    {
        return match (true) {
            $this->lostConnection ?? false => [self::EXIT_SUCCESS, 'lost_connection'],
            $this->shouldQuit => [self::EXIT_SUCCESS, 'interrupted'],
            $this->jobsProcessed > 0 && $this->memoryExceeded($this->workerOptions->memory)
                => [static::$memoryExceededExitCode ?? self::EXIT_MEMORY_LIMIT, 'memory'],
            $this->queueShouldRestart($this->lastRestart) => [self::EXIT_SUCCESS, 'restart_signal'],
            default => null,
        };
    }

    /**
     * A memory limit or a lost connection concerns one child, so only that child is replaced. A
     * pool with a single child stops for these causes too, as queue:work does.
     */
    private function stopsWholePool(): bool
    {
        return $this->singleProcess || ! in_array($this->stopCause[1], ['memory', 'lost_connection'], true);
    }

    private function requestStop(): void
    {
        if (! $this->stopsWholePool()) {
            exit; // In a listener this makes the pool replace the child.
        }
        $this->pool->stop($this->stopCause[0]);
    }

    private function stopChild(): void
    {
        if (($this->stopCause ??= $this->findStopCause()) && $this->stopsWholePool()) {
            $this->requestStop();
        }
        $this->raiseIdleEvent();
        [$status, $reason] = $this->stopCause ?? [self::EXIT_SUCCESS, $this->poolStopReason()];
        $this->callInherited('stop', [
            'status' => $status,
            'reason' => $reason && enum_exists(WorkerStopReason::class) ? WorkerStopReason::tryFrom($reason) : null,
        ]);
        $this->app->terminate();
    }

    /** The WorkerStopReason value for the limits that the pool enforces. */
    private function poolStopReason(): ?string
    {
        $options = $this->workerOptions;

        return match (true) {
            $options->maxTime > 0 && (hrtime(true) - $this->startedAtNs) / 1e9 >= $options->maxTime => 'max_time',
            $options->maxJobs > 0 && $this->pool->statistics()['received'] >= $options->maxJobs => 'max_jobs',
            (bool) $options->stopWhenEmpty => 'empty',
            ($options->stopWhenEmptyFor ?? 0) > 0 => 'empty_for',
            default => null,
        };
    }

    /**
     * Runs a step between jobs, and stops the pool with status 1 if the step throws, as queue:work
     * does. Otherwise the pool would only log the exception, and would start the next job although
     * prepareForJob() had not finished.
     */
    private function stopOnError(\Closure $step): mixed
    {
        try {
            return $step();
        } catch (\Throwable $e) {
            $this->stopCause = [self::EXIT_ERROR, null];
            $this->requestStop();
            $this->exceptions->report($e);

            throw $e;
        }
    }

    /** Calls a method whose parameters differ between Laravel versions, passing by name the arguments that it declares. */
    private function callInherited(string $method, array $arguments = []): void
    {
        $arguments += ['connectionName' => $this->connectionName, 'queue' => $this->queueNames, 'options' => $this->workerOptions];
        $declared = array_column((new \ReflectionMethod($this, $method))->getParameters(), null, 'name');
        $this->$method(...array_intersect_key($arguments, $declared));
    }
}
