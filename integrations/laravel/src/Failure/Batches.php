<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Bus\Batch;
use Illuminate\Bus\DatabaseBatchRepository;
use Illuminate\Contracts\Foundation\Application;
use JobQueue\Internal\QueueInternals;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Queue;

/**
 * Laravel's batch repository, extended to tell the store about cancelled batches.
 *
 * A job of a cancelled batch usually returns at once and counts as done, so retrying it would lose it. jobqueue's
 * command line cannot read Laravel's table. This class therefore stores a "refusal" for each cancelled batch: the
 * message with which the store refuses to retry its jobs. Deleting or pruning the batch removes the refusal.
 *
 * The class is not final, so that tests can mock it.
 *
 * @internal
 */
class Batches extends DatabaseBatchRepository
{
    public function __construct(private readonly Application $app, DatabaseBatchRepository $stock)
    {
        parent::__construct($stock->factory, $stock->connection, $stock->table);
    }

    public static function refusal(string $batchId): string
    {
        return 'its batch is cancelled; dispatch a new batch or, if the jobs do not check for that, run ' .
            "\"php artisan queue:retry-batch $batchId\"";
    }

    public function cancel(string $batchId, mixed ...$arguments)
    {
        parent::cancel($batchId, ...$arguments);
        $this->setRefusalIfCancelled($this->find($batchId), self::refusal($batchId));
    }

    public function delete(string $batchId, mixed ...$arguments)
    {
        $batch = $this->find($batchId);
        parent::delete($batchId, ...$arguments);
        $this->setRefusalIfCancelled($batch, refusal: null);
    }

    public function prune(\DateTimeInterface $before, mixed ...$arguments)
    {
        return $this->pruneWithRefusals($before, fn() => parent::prune($before, ...$arguments));
    }

    public function pruneUnfinished(\DateTimeInterface $before, mixed ...$arguments)
    {
        return $this->pruneWithRefusals($before, fn() => parent::pruneUnfinished($before, ...$arguments));
    }

    public function pruneCancelled(\DateTimeInterface $before, mixed ...$arguments)
    {
        return $this->pruneWithRefusals($before, fn() => parent::pruneCancelled($before, ...$arguments));
    }

    /** @param \Closure(): int $prune */
    private function pruneWithRefusals(\DateTimeInterface $before, \Closure $prune): int
    {
        // Laravel returns only a count, so this query runs before and after $prune to find out which batches are gone.
        $cancelledQuery = $this->connection
            ->table($this->table)
            ->useWritePdo()
            ->whereNotNull('cancelled_at')
            ->where('created_at', '<', $before->getTimestamp());
        $queueConnectionsByBatch = [];
        /** @var object{id: string} $row */
        foreach ($cancelledQuery->lazyById(100) as $row) {
            $queueConnectionsByBatch[$row->id] = $this->queueConnectionOf($this->toBatch($row));
        }
        $count = $prune();
        $remaining = $cancelledQuery->pluck('id', 'id')->all();
        foreach (array_diff_key($queueConnectionsByBatch, $remaining) as $id => $queueConnection) {
            $this->setRefusal($queueConnection, $id, refusal: null);
        }

        return $count;
    }

    private function setRefusalIfCancelled(?Batch $batch, ?string $refusal): void
    {
        if ($batch?->cancelled()) {
            $this->setRefusal($this->queueConnectionOf($batch), $batch->id, $refusal);
        }
    }

    private function queueConnectionOf(Batch $batch): string
    {
        /** @var \UnitEnum|string|null $name */
        $name = $batch->options['connection'] ?? null;

        return Queue::nameOf($name ?? Settings::defaultConnection($this->app));
    }

    /**
     * Stores the refusal once the current transaction has committed, or removes it if it is null. An error of the store
     * is only reported, because the batch has been changed and its callbacks must still run.
     */
    private function setRefusal(string $queueConnection, string $batchId, ?string $refusal): void
    {
        $write = function () use ($queueConnection, $batchId, $refusal): void {
            $driver = Queue::of($this->app, $queueConnection);
            if ($driver) {
                QueueInternals::refuseBatchRetries($driver->native(), $batchId, $refusal);
            }
        };
        $this->connection->afterCommit(static fn() => rescue($write));
    }
}
