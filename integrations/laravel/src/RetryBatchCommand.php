<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\Batch;
use Illuminate\Bus\BatchRepository;
use Illuminate\Queue\Console\RetryBatchCommand as Base;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * queue:retry-batch. Laravel's command hides why a job was not retried, and succeeds all the same. It would also retry
 * a job that was cancelled after it had failed.
 *
 * @internal
 */
#[AsCommand(name: 'queue:retry-batch')]
final class RetryBatchCommand extends Base
{
    public function __construct()
    {
        $this->signature .= ' {--force : Also retry failed jobs if they or their batch have been cancelled}';
        parent::__construct();
    }

    public function handle(...$arguments)
    {
        $status = self::SUCCESS;
        foreach (array_unique(array_filter((array) $this->argument('id'))) as $id) {
            $batch = $this->laravel[BatchRepository::class]->find($id);
            if (!$batch) {
                $this->components->error("Unable to find a batch with ID [$id].");
                $status = self::FAILURE;
            } elseif (!$this->retryBatch($batch)) {
                $status = self::FAILURE;
            }
        }

        return $status;
    }

    /** Returns whether all failed jobs were retried. */
    private function retryBatch(Batch $batch): bool
    {
        $force = (bool) $this->option('force');
        $cancelled = $force ? [] : array_filter($batch->failedJobIds, $this->isCancelled(...));
        foreach ($cancelled as $id) {
            $this->components->warn("The job [$id] was not retried, because it was cancelled. Add --force to run it.");
        }
        $arguments = ['id' => array_values(array_diff($batch->failedJobIds, $cancelled))];

        return $this->call('queue:retry', $arguments + array_filter(['--force' => $force])) === self::SUCCESS &&
            !$cancelled;
    }

    private function isCancelled(string $id): bool
    {
        return (RetryCommand::find($this->laravel, $id)->reason ?? null) === 'cancelled';
    }
}
