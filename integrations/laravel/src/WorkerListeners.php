<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Events;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Execution\OverlapLocks;
use JobQueue\Laravel\Failure\DeadJob;
use JobQueue\Laravel\Failure\DeadJobExpiry;
use JobQueue\Laravel\Failure\DeadJobTrimmer;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Monitoring\SentryListener;
use JobQueue\Laravel\Steps\InPlaceSteps;

/**
 * Listens to the events of Laravel's workers. Listeners run in the order in which they were added:
 *
 *     added by                   when
 *     register()                 before the application boots
 *     the application            while it boots
 *     listenAfterApplication()   once it has booted
 *     queue:work                 when the command starts
 *     listenToEveryJob()         when the process first works on a jobqueue connection
 *
 * The events that every job raises belong in the last group, so that the workers of other drivers do not pay for them.
 *
 * @internal
 */
final class WorkerListeners
{
    /** @var array<string, true> the jobqueue connections on which this process has worked */
    private array $connections = [];

    private ?Fallback $fallback = null;

    public function __construct(private readonly Application $app, private readonly TransactionGuard $transactions) {}

    public function register(): void
    {
        // Older versions of Laravel lack WorkerStarting.
        $this->listen(
            class_exists(Events\WorkerStarting::class) ? Events\WorkerStarting::class : Events\Looping::class,
            $this->workerStarting(...),
        );
        $this->listen(Events\WorkerStopping::class, $this->transactions->workerStopped(...));
        $this->listenToOurJobs([Events\JobFailed::class], $this->transactions->rollBackAndReport(...));
        $this->listen(Events\JobTimedOut::class, static function (Events\JobTimedOut $event): void {
            if ($event->job instanceof Job) {
                $event->job->timedOut();
            }
        });

        // A job with steps can also run on another driver, such as sync. Its undos have to run before the application's
        // listeners, which may end the job's tenancy, so the listener of JobProcessed cannot be added later.
        $this->listen(
            Events\JobProcessed::class,
            static fn(Events\JobProcessed $event) => InPlaceSteps::end($event->job),
        );
        $this->listen(Events\JobExceptionOccurred::class, static function (Events\JobExceptionOccurred $event): void {
            if ($event->job instanceof Job) {
                $event->job->thrown = $event->exception; // release() stores it, but does not get it from Laravel.
            }
            InPlaceSteps::end($event->job, $event->exception);
        });

        $this->app->booted($this->listenAfterApplication(...));
    }

    /** Call this before taking a job from the connection. */
    public function workOn(string $connection): void
    {
        if (isset($this->connections[$connection])) {
            return;
        }
        if (!$this->connections) {
            $this->listenToEveryJob();
            OverlapLocks::register();
        }
        $this->connections[$connection] = true;
        (new DeadJobTrimmer($this->app))->atStart($connection);
        $this->fallback?->moveJobs($connection);
    }

    /** Whether this process has worked on a jobqueue connection. */
    public function hasWorked(): bool
    {
        return $this->connections !== [];
    }

    private function workerStarting(Events\WorkerStarting|Events\Looping $event): void
    {
        $driver = Queue::of($this->app, $event->connectionName);
        if (!$driver) {
            return;
        }
        $this->transactions->workerStarted();
        if ($event instanceof Events\WorkerStarting) {
            $driver->workerBackoff = $event->workerOptions->backoff;
        }
        $this->workOn($event->connectionName);
    }

    private function listenAfterApplication(): void
    {
        $this->listenToOurJobs(
            [Events\JobExceptionOccurred::class, Events\JobFailed::class],
            $this->transactions->rollBackAndReport(...),
        );
        $this->listenToOurJobs([Events\JobFailed::class], $this->transactions->beforeRecordingFailure(...));
    }

    private function listenToEveryJob(): void
    {
        $expiry = new DeadJobExpiry($this->app);
        // A developer's web server may lack the extension, and then leaves its jobs in a file for the worker to import.
        if ($this->app->environment(QueueManager::DEVELOPMENT)) {
            $this->fallback = $this->app->make(Fallback::class);
        }

        // A worker that ran inside this one has raised WorkerStopping.
        $this->listen(Events\Looping::class, function (Events\Looping $event): void {
            if (isset($this->connections[$event->connectionName])) {
                $this->transactions->workerStarted();
            }
        });
        // Looping would not do here, because it ends at the application's first listener that returns a value.
        $this->listen(Events\JobPopping::class, function (Events\JobPopping $event) use ($expiry): void {
            if (isset($this->connections[$event->connectionName])) {
                // queue:work --once has no loop, and so has not called workerStarted().
                $this->transactions->noteOuterTransactions();
                $expiry->runIfDue($event->connectionName);
                $this->transactions->rollBackAndReport();
                $this->fallback?->moveJobs($event->connectionName);
            }
        });
        $this->listenToOurJobs(
            [Events\JobPopped::class, Events\JobProcessed::class, Events\JobAttempted::class],
            $this->transactions->rollBackAndReport(...),
        );
        // A pool's child still needs the exceptions after this event.
        $this->listen(Events\JobAttempted::class, static function (Events\JobAttempted $event): void {
            if ($event->job instanceof Job && !$event->job->inPool) {
                $event->job->forgetExceptions();
            }
        });
        $this->listen(Events\JobFailed::class, function (Events\JobFailed $event): void {
            if ($event->job instanceof Job || $event->job instanceof DeadJob) {
                (new DeadJobTrimmer($this->app))->afterFailure($event);
            }
        });
        if (function_exists('Sentry\configureScope')) {
            $this->listen(Events\JobProcessing::class, SentryListener::addTags(...));
        }
    }

    /**
     * Adds a listener that ignores the jobs of other queue drivers.
     *
     * @param list<string> $events
     */
    private function listenToOurJobs(array $events, \Closure $listener): void
    {
        $this->listen($events, static function (object $event) use ($listener): void {
            /** @var object{job: ?object} $event */
            if ($event->job instanceof Job || $event->job instanceof DeadJob) {
                $listener();
            }
        });
    }

    /**
     * Looks the dispatcher up each time, because the application may replace it while it boots.
     *
     * @param string|list<string> $events
     */
    private function listen(string|array $events, \Closure $listener): void
    {
        $this->app->make('events')->listen($events, $listener);
    }
}
