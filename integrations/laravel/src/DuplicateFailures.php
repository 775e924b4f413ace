<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Console\Events\CommandFinished;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;
use JobQueue\NotFound;

/**
 * With the failed-job driver `database-uuids`, a failed job that has steps is both a row in failed_jobs and a dead job.
 * This class deletes one record when the other goes.
 *
 * @internal
 */
final class DuplicateFailures
{
    private const DELETING_COMMANDS = ['queue:forget', 'queue:flush', 'queue:prune-failed'];

    /**
     * @var list<array{Queue, string, string}> the driver, id and UUID of the dead jobs that had a row when the command
     *     started
     */
    private array $recorded = [];

    public function __construct(private readonly Application $app) {}

    public function listen(): void
    {
        $this->app['events']->listen(function (CommandStarting $event): void {
            in_array($event->command, self::DELETING_COMMANDS, true) && rescue($this->noteDeadJobs(...));
        });
        $this->app['events']->listen(function (CommandFinished $event): void {
            in_array($event->command, self::DELETING_COMMANDS, true) && rescue($this->deleteDeadJobs(...));
        });
    }

    /** For a dead job that was retried in the store, for example with the dashboard. */
    public function deleteRow(string $uuid): void
    {
        rescue(fn() => $this->rows()?->forget($uuid));
    }

    private function noteDeadJobs(): void
    {
        $this->recorded = [];
        foreach (($rows = $this->rows()) ? Queue::all($this->app) : [] as $driver) {
            foreach ($driver->deadJobs(null, reason: 'any') as $info) {
                $envelope = Payload::envelopeOf($info);
                if ($envelope !== null && $rows->find($uuid = json_decode($envelope)->uuid ?? '')) {
                    $this->recorded[] = [$driver, $info->id, $uuid];
                }
            }
        }
    }

    private function deleteDeadJobs(): void
    {
        foreach ($this->recorded as [$driver, $id, $uuid]) {
            try {
                $this->rows()->find($uuid) || $driver->native()->forget($id);
            } catch (NotFound) {
                // It was retried or deleted meanwhile, or two connections share the store.
            }
        }
    }

    private function rows(): ?DatabaseUuidFailedJobProvider
    {
        $failer = $this->app['queue.failer'];

        return $failer instanceof DatabaseUuidFailedJobProvider && !($failer instanceof FailedJobs) ? $failer : null;
    }
}
