<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Console\Events\CommandFinished;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Database\Console\WipeCommand as StockWipeCommand;
use Illuminate\Queue\Console\RetryCommand as StockRetryCommand;
use Illuminate\Queue\Events\QueuePaused;
use Illuminate\Queue\Events\QueueResumed;
use Illuminate\Queue\QueueManager;
use Illuminate\Queue\Worker;
use Illuminate\Support\ServiceProvider as Base;

/** Registers the `jobqueue` queue driver and failed-job driver, and the jobqueue:work and jobqueue:serve commands. */
final class ServiceProvider extends Base
{
    public function register(): void
    {
        $this->callAfterResolving('queue', static function (QueueManager $manager): void {
            $manager->addConnector('jobqueue', static fn(): Connector => new Connector());
        });
        $this->app->singleton(WorkCommand::class, static fn($app) => new WorkCommand($app['queue.worker'], $app['cache.store']));
        $this->app->extend('queue.failer', static fn($stock, $app) => FailedJobs::isConfigured($app) ? new FailedJobs($app) : $stock);
        $this->app->extend(StockRetryCommand::class, static fn($stock, $app) => FailedJobs::isConfigured($app) ? new RetryCommand() : $stock);
        $this->app->extend(StockWipeCommand::class, static fn($stock) => $stock::class === StockWipeCommand::class ? new WipeCommand() : $stock);
        $this->app->singleton(TransactionGuard::class);
        $this->app->make(TransactionGuard::class)->listen();
        if ($this->app->runningInConsole()) {
            $this->passForQueueWork();
        }
    }

    public function boot(): void
    {
        // Laravel keeps pauses in its cache, which the process that fetches jobs for jobqueue:work cannot read.
        // The pause of a single queue is therefore copied to jobqueue's own database.
        $this->app['events']->listen(
            QueuePaused::class,
            fn(QueuePaused $event) => Queue::of($this->app, $event->connection)?->pauseInStore($event->queue, $event->ttl),
        );
        $this->app['events']->listen(
            QueueResumed::class,
            fn(QueueResumed $event) => Queue::of($this->app, $event->connection)?->resumeInStore($event->queue),
        );

        $this->app['events']->listen(function (CommandFinished $event): void {
            if ($event->command === 'queue:restart' && (Worker::$restartable ?? true)) {
                rescue(fn() => collect(Queue::all($this->app))->each->restartPools());
            }
        });

        if ($this->app->runningInConsole()) {
            $this->commands([WorkCommand::class, ServeCommand::class]);
        }
    }

    /** Telescope recognises a worker by a list in its configuration, and Nightwatch by the name in these events. */
    private function passForQueueWork(): void
    {
        $this->app->booting(fn() => $this->app['config']->push('telescope.ignore_commands', 'jobqueue:work'));
        $this->app['events']->listen([CommandStarting::class, CommandFinished::class], static function (object $event): void {
            if ($event->command === 'jobqueue:work') {
                $event->command = 'queue:work';
            }
        });
    }
}
