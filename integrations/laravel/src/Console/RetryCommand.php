<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Queue\Console\RetryCommand as Base;
use Illuminate\Queue\Events\JobRetryRequested;
use JobQueue\ActionIncomplete;
use JobQueue\DuplicateJob;
use JobQueue\Laravel\Failure\FailedJobTable;
use JobQueue\Laravel\Queue;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * queue:retry. Laravel's loop would end at the first job that the store refuses to retry. It also forgets a job after
 * pushing it, which loses a job that a worker has failed again by then.
 *
 * @internal
 * @phpstan-import-type FailedRow from FailedJobTable
 */
#[AsCommand(name: 'queue:retry')]
final class RetryCommand extends Base
{
    public function handle(mixed ...$arguments): int
    {
        $ids = $this->getJobIds();
        $this->components->info($ids ? 'Pushing failed queue jobs back onto the queue.' : 'No retryable jobs found.');
        $skipped = 0;
        foreach ($ids as $id) {
            try {
                /** @var FailedRow|null $row */
                $row = $this->laravel->make('queue.failer')->find($id);
                if ($row && $this->retry($row)) {
                    $this->components->task((string) $id);
                } else {
                    $this->components->error("Unable to find failed job with ID [$id].");
                }
            } catch (DuplicateJob $e) {
                $this->components->warn(
                    "The failed job [$id] was not retried, because the queued job [$e->id] has the same unique key. " .
                        'Retry it when that job has ended.',
                );
                $skipped++;
            } catch (ActionIncomplete | \ValueError $e) {
                $this->components->warn(ucfirst($e->getMessage()));
                $skipped++;
            }
        }
        if ($skipped > 0) {
            $this->components->error("Skipped $skipped of " . count($ids) . ' jobs.');
        }

        return $skipped > 0 ? self::FAILURE : self::SUCCESS;
    }

    /**
     * Returns listed jobs oldest first. Laravel's order would reverse jobs that have to run in sequence.
     *
     * @return array<string>
     */
    protected function getJobIds(mixed ...$arguments)
    {
        $isListing = (array) $this->argument('id') === ['all'] || $this->option('queue');

        /** @var array<string> */
        return $isListing ? array_reverse(parent::getJobIds(...$arguments)) : parent::getJobIds(...$arguments);
    }

    /**
     * Retries one job. Returns false if another client has retried or deleted it meanwhile.
     *
     * @param FailedRow $row
     * @throws ActionIncomplete|\ValueError the retry is refused
     */
    private function retry(object $row): bool
    {
        $this->laravel->make('events')->dispatch(new JobRetryRequested($row));
        $driver = Queue::of($this->laravel, $row->connection);
        $failer = $this->laravel->make('queue.failer');
        if (!$driver) {
            $this->retryJob($row);
            $failer->forget($row->id);

            return true;
        }

        $payload = $this->refreshRetryUntil($this->resetAttempts($row->payload));
        $current = $failer instanceof FailedJobTable ? $failer->currentRow($row->id) : null;
        $rowExists = fn() => $current ? $current->exists() : (bool) $failer->find($row->id);
        if (!$driver->deadJobActions()->retryPayload($payload, $row->queue, hasRecord: $rowExists)) {
            return false;
        }
        if ($current) {
            $current->delete();
        } else {
            $failer->forget($row->id);
        }

        return true;
    }
}
