<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Events\QueuePaused;
use Illuminate\Queue\Events\QueueResumed;
use Illuminate\Queue\QueueManager;
use Illuminate\Support\ServiceProvider as Base;

/** Registers the `jobqueue` queue driver and the jobqueue:work and jobqueue:serve commands. */
final class ServiceProvider extends Base
{
    public function register(): void
    {
        $this->callAfterResolving('queue', static function (QueueManager $manager): void {
            $manager->addConnector('jobqueue', static fn (): Connector => new Connector());
        });
        $this->app->singleton(WorkCommand::class, static fn ($app) => new WorkCommand($app['queue.worker'], $app['cache.store']));
    }

    public function boot(): void
    {
        // Laravel keeps pauses in its cache, which the process that fetches jobs for jobqueue:work cannot read.
        // The pause of a single queue is therefore copied to jobqueue's own database.
        $this->app['events']->listen(QueuePaused::class,
            fn (QueuePaused $event) => $this->driver($event->connection)?->pauseInStore($event->queue, $event->ttl));
        $this->app['events']->listen(QueueResumed::class,
            fn (QueueResumed $event) => $this->driver($event->connection)?->resumeInStore($event->queue));

        if ($this->app->runningInConsole()) {
            $this->commands([WorkCommand::class, ServeCommand::class]);
        }
    }

    /** Returns null for other drivers, and under Queue::fake(). */
    private function driver(string $connection): ?Queue
    {
        if ($this->app['config']["queue.connections.$connection.driver"] !== 'jobqueue') {
            return null;
        }
        $driver = $this->app['queue']->connection($connection);

        return $driver instanceof Queue ? $driver : null;
    }
}
