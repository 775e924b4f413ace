<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Monitoring;

use Illuminate\Bus\Batch;
use Illuminate\Bus\BatchRepository;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\QueryException;
use Illuminate\Http\Response;
use Illuminate\Support\Str;
use JobQueue\Laravel\Failure\FailedJobTable;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Queue;
use JobQueue\State;

/**
 * The dashboard's API for Bus::batch(), whose batches Laravel keeps outside the store.
 *
 * @internal
 * @phpstan-import-type FailedRow from FailedJobTable
 */
final class DashboardBatches
{
    private const PAGE_SIZE = 25;

    public function __construct(
        private readonly Application $app,
        private readonly BatchRepository $batches,
        private readonly bool $hidesErrors,
    ) {}

    /**
     * Returns a page of the batches or, with an id, one batch and a page of its failed jobs. $after is the previous
     * page's `next`.
     */
    public function reply(?string $id, ?string $after): Response
    {
        try {
            if ($id === null) {
                return new Response($this->page($after));
            }
            $batch = $this->batches->find($id);

            return $batch
                ? new Response($this->details($batch, (int) $after))
                : self::error(404, 'not_found', 'The batch may have been pruned.');
        } catch (QueryException $e) {
            report($e);

            return self::error(
                500,
                'internal',
                "Cannot read the batches. Check that Laravel's job_batches table exists, and see the log.",
            );
        }
    }

    /** @return array<string, mixed> */
    private function page(?string $after): array
    {
        $found = $this->batches->get(self::PAGE_SIZE + 1, $after);

        return [
            'batches' => array_map(self::summary(...), array_slice($found, 0, self::PAGE_SIZE)),
            'next' => count($found) > self::PAGE_SIZE ? $found[self::PAGE_SIZE - 1]->id : null,
        ];
    }

    /** @return array<string, mixed> */
    private function details(Batch $batch, int $offset): array
    {
        $end = $offset + self::PAGE_SIZE;
        /** @var list<string> $ids */
        $ids = $batch->failedJobIds;

        return self::summary($batch) + [
            'failed_jobs' => array_map($this->failedJob(...), array_slice($ids, $offset, self::PAGE_SIZE)),
            'next' => count($ids) > $end ? (string) $end : null,
        ];
    }

    /** @return array<string, mixed> */
    private function failedJob(string $id): array
    {
        /** @var FailedRow|null $row */
        $row = $this->app->make('queue.failer')->find($id);
        $state = $row ? Queue::of($this->app, $row->connection)?->native()->find($id)?->state : null;
        $isDead = $state === State::Dead;

        return [
            'id' => $id,
            'name' => Payload::decode($row?->payload)['displayName'] ?? null,
            'error' => match (true) {
                $row === null || ($state && !$isDead) => null, // The job has been retried or deleted.
                $this->hidesErrors || Payload::isHidden(Payload::decode($row->payload)) => 'Hidden',
                default => mb_scrub(Str::before($row->exception, "\n")),
            },
            'is_dead' => $isDead,
        ];
    }

    /** @return array<string, mixed> */
    private static function summary(Batch $batch): array
    {
        $failed = count($batch->failedJobIds); // failedJobs also counts the jobs that have succeeded after a retry.

        return [
            'id' => $batch->id,
            'name' => $batch->name,
            // Laravel counts a failed job as pending too.
            'state' => match (true) {
                $batch->cancelled() => 'cancelled',
                $batch->pendingJobs > $failed => 'running',
                default => $failed ? 'failed' : 'done',
            },
            'total' => $batch->totalJobs,
            'done' => $batch->processedJobs(),
            'failed' => $failed,
            'created_at' => $batch->createdAt->toISOString(),
            'finished_at' => $batch->finishedAt?->toISOString(),
        ];
    }

    private static function error(int $status, string $code, string $message): Response
    {
        return new Response(['error' => ['code' => $code, 'message' => $message]], $status);
    }
}
