<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\BatchRepository;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Console\RetryCommand as Base;
use Illuminate\Queue\Events\JobRetryRequested;
use JobQueue\ActionIncomplete;
use JobQueue\DuplicateJob;
use JobQueue\Internal\QueueInternals;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * Replaces queue:retry. Laravel's command pushes a copy and then deletes the row in failed_jobs, so a job that is also
 * retried in the dashboard would run twice. jobqueue's store keeps a failed job as a "dead" job, and this command
 * requeues that job itself, which only one client can do.
 *
 * A $row is what Laravel's failed-job provider (`queue.failer`) returns. requeue() handles three kinds:
 *
 *     the job is kept          when                                   a retry
 *     only as a dead job       the provider is `jobqueue`             requeues the dead job
 *     only in failed_jobs      it ran on another queue driver         does what Laravel's command does
 *     in both                  the provider is one of Laravel's       requeues the dead job and deletes the row
 *
 * If the store refuses a retry, that job remains failed, the others are still retried, and the command fails.
 *
 * @internal
 */
#[AsCommand(name: 'queue:retry')]
final class RetryCommand extends Base
{
    public function __construct()
    {
        $this->signature .= ' {--force : Also retry the jobs of a cancelled batch}';
        parent::__construct();
    }

    /** Finds a failed job. A cancelled one is only in the store, whatever the provider. */
    public static function find(Application $app, mixed $id): ?object
    {
        return $app['queue.failer']->find($id) ?? (new FailedJobs($app))->findDead($id);
    }

    public function handle(...$arguments)
    {
        $ids = $this->getJobIds();
        $this->components->info($ids ? 'Pushing failed queue jobs back onto the queue.' : 'No retryable jobs found.');
        $skipped = 0;
        foreach ($ids as $id) {
            try {
                $row = self::find($this->laravel, $id);
                if ($row && $this->retry($row)) {
                    $this->components->task((string) $id);
                } else {
                    $this->components->error("Unable to find failed job with ID [$id].");
                    // This fails the command only if the user has named the id, and not "all", a queue or a range.
                    if (in_array($id, (array) $this->argument('id'), true)) {
                        $skipped++;
                    }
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

    /** Returns listed jobs oldest first. Laravel's order would reverse jobs that have to run in sequence. */
    protected function getJobIds(...$arguments)
    {
        $isListing = (array) $this->argument('id') === ['all'] || $this->option('queue');

        return $isListing ? array_reverse(parent::getJobIds(...$arguments)) : parent::getJobIds(...$arguments);
    }

    /**
     * Retries one job. Returns false if another client has retried or deleted it meanwhile.
     *
     * @throws ActionIncomplete|\ValueError the retry is refused, for example because the job's batch is cancelled
     */
    private function retry(object $row): bool
    {
        $this->laravel['events']->dispatch(new JobRetryRequested($row));
        $driver = Queue::of($this->laravel, $row->connection); // null for other queue drivers
        $batchId = $driver ? JobOptions::batchIdOf($row->payload) : null;
        $isBatchCancelled = $batchId && $this->laravel[BatchRepository::class]->find($batchId)?->cancelled();
        if ($isBatchCancelled && !$this->failedWhileUndoing($row)) {
            return $this->requeueInCancelledBatch($driver, $row, $batchId);
        }

        return $this->requeue($driver, $row);
    }

    /** Like requeue(), but throws a ValueError unless --force was given. */
    private function requeueInCancelledBatch(Queue $driver, object $row, string $batchId): bool
    {
        if (!$this->option('force')) {
            throw new \ValueError("cannot retry job \"$row->id\": " . Batches::refusal($batchId));
        }
        // A cancelled batch is also marked in the store, which makes every retry fail. Lift the mark for this one.
        QueueInternals::refuseBatchRetries($driver->native(), $batchId, null);
        try {
            return $this->requeue($driver, $row);
        } finally {
            QueueInternals::refuseBatchRetries($driver->native(), $batchId, Batches::refusal($batchId));
        }
    }

    /**
     * Whether the job failed while compensating for its earlier work, such as refunding a charge (see HasSteps). The
     * compensation has to finish, even in a cancelled batch.
     */
    private function failedWhileUndoing(object $row): bool
    {
        $id = json_decode($row->payload, true)[Job::DEAD_ID_FIELD] ?? $row->id;

        return (new FailedJobs($this->laravel))->findDead($id)?->reason === 'undo_failed';
    }

    /** Puts the job back on its queue. Returns false if another client has retried or deleted it meanwhile. */
    private function requeue(?Queue $driver, object $row): bool
    {
        if (isset($row->isDeadJob)) {
            return $driver->deadJobActions()->retry($row->id);
        }

        $failer = $this->laravel['queue.failer'];
        if (!$driver) {
            $this->retryJob($row);
            $failer->forget($row->id);

            return true;
        }

        // retryPayload() requeues the dead job. If the store no longer has the job, it pushes the payload instead,
        // provided that no other client has removed the row from failed_jobs.
        $payload = $this->refreshRetryUntil($this->resetAttempts($row->payload));
        $rowExists = fn() => (bool) $failer->find($row->id);
        if (!$driver->deadJobActions()->retryPayload($payload, $row->queue, hasRecord: $rowExists)) {
            return false;
        }
        if ($failer instanceof FailedJobTable) {
            // Its forget() would also delete the dead job, and so lose a job that has already failed again.
            $failer->forgetRows([$row->id]);
        } else {
            $failer->forget($row->id);
        }

        return true;
    }
}
