<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Console\RetryCommand as Base;
use Illuminate\Queue\Events\JobRetryRequested;
use JobQueue\DuplicateJob;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * queue:retry. Laravel's command pushes a copy and then deletes the record, so a job that is also retried in the
 * dashboard would run twice. This one requeues a dead job itself, which only one client can do. With any failed-job
 * driver, a job whose retry the store refuses keeps its record and does not stop the others.
 *
 * @internal
 */
#[AsCommand(name: 'queue:retry')]
final class RetryCommand extends Base
{
    public function handle()
    {
        $failer = $this->laravel['queue.failer'];
        $ids = $this->getJobIds();
        $this->components->info($ids ? 'Pushing failed queue jobs back onto the queue.' : 'No retryable jobs found.');
        foreach ($ids as $id) {
            try {
                if (!($row = $failer->find($id)) || !$this->retry($row)) {
                    $this->components->error("Unable to find failed job with ID [$id].");
                } else {
                    $this->components->task((string) $id);
                }
            } catch (DuplicateJob $e) {
                $this->components->warn(
                    "The failed job [$id] was not retried, because the queued job [$e->id] has the same unique key.",
                );
            } catch (\ValueError $e) {
                $this->components->warn(ucfirst($e->getMessage()));
                in_array($id, (array) $this->argument('id'), true) && ($status = self::FAILURE);
            }
        }

        return $status ?? self::SUCCESS;
    }

    /** Returns false if another client has retried or deleted the job meanwhile. */
    private function retry(object $row): bool
    {
        $this->laravel['events']->dispatch(new JobRetryRequested($row));
        if (!FailedJobs::isConfigured($this->laravel) || !isset($row->reason)) {
            // a row of the table
            $this->retryJob($row);
            $this->laravel['queue.failer']->forget($row->id);

            return true;
        }

        return Queue::of($this->laravel, $row->connection)->retryDead($row->id);
    }
}
