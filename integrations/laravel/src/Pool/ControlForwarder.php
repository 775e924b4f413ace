<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Pool;

use Illuminate\Console\Events\CommandFinished;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Events\QueuePaused;
use Illuminate\Queue\Events\QueueResumed;
use Illuminate\Queue\Events\QueuesPaused;
use Illuminate\Queue\Events\QueuesResumed;
use Illuminate\Queue\Worker;
use Illuminate\Support\InteractsWithTime;
use JobQueue\ActionIncomplete;
use JobQueue\Laravel\Queue;
use JobQueue\NotFound;

/**
 * Copies queue:pause, queue:resume and queue:restart to the store. Laravel keeps them in its cache, which a pool's
 * dispatcher cannot read.
 *
 * @internal
 */
final class ControlForwarder
{
    use InteractsWithTime;

    public function __construct(private readonly Application $app) {}

    public function listen(): void
    {
        $events = $this->app->make('events');
        $events->listen(QueuePaused::class, $this->pause(...));
        $events->listen(QueueResumed::class, function (QueueResumed $event): void {
            Queue::of($this->app, $event->connection)?->native()->resume($event->queue);
        });
        // @phpstan-ignore class.notFound (since Laravel 13)
        $events->listen(QueuesPaused::class, fn() => collect(Queue::all($this->app))->map->native()->each->pause());
        // @phpstan-ignore class.notFound (since Laravel 13)
        $events->listen(QueuesResumed::class, function (): void {
            foreach (Queue::all($this->app) as $driver) {
                try {
                    $driver->native()->resume();
                } catch (ActionIncomplete) {
                    // Queues that were paused individually are still paused. Laravel does the same, so it is no error.
                }
            }
        });

        $events->listen(CommandFinished::class, function (CommandFinished $event): void {
            // @phpstan-ignore nullCoalesce.property (older versions of Laravel lack it)
            if ($event->command === 'queue:restart' && (Worker::$restartable ?? true)) {
                rescue(fn() => collect(Queue::all($this->app))->each(self::restartPools(...)));
            }
        });
    }

    /** A pause without a ttl is indefinite, and a ttl in the past ends the pause. */
    private function pause(QueuePaused $event): void
    {
        $driver = Queue::of($this->app, $event->connection);
        if (!$driver) {
            return;
        }
        $seconds = $event->ttl === null ? null : $this->secondsUntil($event->ttl);
        if ($seconds === null || $seconds > 0) {
            $driver->native()->pause($event->queue, $seconds ?? 0);
        } else {
            $driver->native()->resume($event->queue);
        }
    }

    /** A pool's children read Laravel's flag only between jobs, and all of them may be busy. */
    public static function restartPools(Queue $driver): void
    {
        foreach (array_unique(array_column($driver->native()->workers(), 'name')) as $name) {
            try {
                // Applications may share a store. poolName('') is the prefix of this application's pools.
                if (str_starts_with((string) $name, $driver->poolName(''))) {
                    $driver->native()->restartWorkers(name: $name);
                }
            } catch (NotFound) {
                // The pool has seen Laravel's flag and has exited already.
            }
        }
    }
}
