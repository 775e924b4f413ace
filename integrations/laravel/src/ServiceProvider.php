<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobRetryRequested;
use Illuminate\Queue\Events\QueuePaused;
use Illuminate\Queue\Events\QueueResumed;
use Illuminate\Queue\Failed\NullFailedJobProvider;
use Illuminate\Queue\QueueManager;
use Illuminate\Support\ServiceProvider as Base;

/** Registers the `jobqueue` queue driver and the jobqueue:work and jobqueue:serve commands. */
final class ServiceProvider extends Base
{
    private ?FailedJobs $failedJobs = null;

    public function register(): void
    {
        $this->callAfterResolving('queue', static function (QueueManager $manager): void {
            $manager->addConnector('jobqueue', static fn (): Connector => new Connector());
        });
        $this->app->singleton(WorkCommand::class, static fn ($app) => new WorkCommand($app['queue.worker'], $app['cache.store']));
        $this->app->extend('queue.failer', fn ($provider, $app) => $provider instanceof NullFailedJobProvider
            ? $provider
            : $this->failedJobs = new FailedJobs($provider, $app));
    }

    public function boot(): void
    {
        // Laravel keeps pauses in its cache, which the process that fetches jobs for jobqueue:work cannot read.
        // The pause of a single queue is therefore copied to jobqueue's own database.
        $this->app['events']->listen(QueuePaused::class,
            fn (QueuePaused $event) => Queue::of($this->app, $event->connection)?->pauseInStore($event->queue, $event->ttl));
        $this->app['events']->listen(QueueResumed::class,
            fn (QueueResumed $event) => Queue::of($this->app, $event->connection)?->resumeInStore($event->queue));

        $this->app['events']->listen(JobFailed::class, fn (JobFailed $event) => $this->failedJobs()?->expect($event->job));
        $this->app['events']->listen(JobRetryRequested::class, fn (JobRetryRequested $event) => $this->failedJobs()?->claim($event->job));
        $this->app['events']->listen(JobProcessing::class, function (JobProcessing $event): void {
            if ($event->job instanceof Job && $event->job->wasDead()) {
                $this->failedJobs()?->forgetRowOf($event->job);
            }
        });

        if ($this->app->runningInConsole()) {
            $this->commands([WorkCommand::class, ServeCommand::class]);
        }
    }

    /** Returns null if Laravel keeps no failed jobs. */
    private function failedJobs(): ?FailedJobs
    {
        // Resolving the provider creates the wrapper. It is not the result if another package wraps it in turn.
        $this->app->make('queue.failer');

        return $this->failedJobs;
    }
}
