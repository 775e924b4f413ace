<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Events\JobFailed;
use JobQueue\Internal\QueueInternals;
use JobQueue\Laravel\Configuration\Connector;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Queue;
use JobQueue\Queue as Native;
use JobQueue\Shared\DeadJobBudget;

/**
 * Limits the size of the dead jobs that their rows in failed_jobs can replace, unless `keep_dead` is set (rule F15).
 *
 * @internal
 */
final class DeadJobTrimmer
{
    public function __construct(private readonly Application $app) {}

    public function atStart(string $connection): void
    {
        if ($this->storeWithBudget($connection)) {
            // A child of jobqueue:work would otherwise keep a connection that it does not need for its jobs.
            $store = $this->app->make(Connector::class)->openTemporary(Settings::connection($this->app, $connection));
            $this->enforce($store, failedQueue: null);
        }
    }

    public function afterFailure(JobFailed $event): void
    {
        $store = $this->storeWithBudget($event->connectionName);
        if ($store) {
            $this->enforce($store, $event->job->getQueue());
        }
    }

    private function storeWithBudget(string $connection): ?Native
    {
        if (!extension_loaded('jobqueue')) {
            return null;
        }
        $store = Queue::of($this->app, $connection)?->native();

        return $store &&
            QueueInternals::hasDeadBudget($store) &&
            !Connector::setsKeepDead(Settings::connection($this->app, $connection)) &&
            $this->app->make('queue.failer') instanceof FailedJobTable
            ? $store
            : null;
    }

    private function enforce(Native $store, ?string $failedQueue): void
    {
        /** @var FailedJobTable $table */
        $table = $this->app->make('queue.failer');
        $budget = new DeadJobBudget($store, $this->app->make('log'), Queue::PREFIX, approve: $table->withRows(...));
        $budget->enforce($failedQueue);
    }
}
