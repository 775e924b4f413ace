<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Monitoring;

use Illuminate\Bus\Batch;
use Illuminate\Bus\BatchRepository;
use Illuminate\Contracts\Encryption\Encrypter;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\QueryException;
use Illuminate\Http\Response;
use Illuminate\Support\Str;
use JobQueue\Laravel\Failure\FailedJobTable;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Queue;
use JobQueue\State;

/**
 * The dashboard's API for Bus::batch(), whose batches Laravel keeps outside the store.
 *
 * @internal
 * @phpstan-import-type FailedRow from FailedJobTable
 * @phpstan-type Failure array{row: FailedRow|null, state: State|null}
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
            'batches' => array_map($this->summary(...), array_slice($found, 0, self::PAGE_SIZE)),
            'next' => count($found) > self::PAGE_SIZE ? $found[self::PAGE_SIZE - 1]->id : null,
        ];
    }

    /** @return array<string, mixed> */
    private function details(Batch $batch, int $offset): array
    {
        /** @var list<string> $ids */
        $ids = $batch->failedJobIds;
        // A job that succeeds after a retry leaves the list, so the requested page may no longer exist.
        $lastPageOffset = intdiv(max(count($ids) - 1, 0), self::PAGE_SIZE) * self::PAGE_SIZE;
        $offset = max(0, min($offset, $lastPageOffset));
        $end = $offset + self::PAGE_SIZE;

        return $this->summary($batch) + [
            'allows_failures' => $batch->allowsFailures(),
            'failed_jobs' => array_map($this->failedJob(...), array_slice($ids, $offset, self::PAGE_SIZE)),
            'next' => count($ids) > $end ? (string) $end : null,
        ];
    }

    /** @return Failure the job's row in failed_jobs, and its state if the store has the job */
    private function findFailure(string $id): array
    {
        /** @var FailedRow|null $row */
        $row = $this->app->make('queue.failer')->find($id);

        return [
            'row' => $row,
            'state' => $row ? Queue::of($this->app, $row->connection)?->native()->find($id)?->state : null,
        ];
    }

    /** @return array<string, mixed> */
    private function failedJob(string $id): array
    {
        ['row' => $row, 'state' => $state] = $this->findFailure($id);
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

    /** Returns how many jobs follow this one in its chain. It creates none of the application's objects. */
    private function countChained(string $payload): int
    {
        $fields = Payload::decode($payload);
        $command = $fields['data']['command'] ?? '';
        $read = function () use ($fields, $command): int {
            /** @var string $serialized */
            $serialized = Job::isEncrypted($fields) ? $this->app->make(Encrypter::class)->decrypt($command) : $command;

            return count((array) (((array) unserialize($serialized, ['allowed_classes' => false]))['chained'] ?? []));
        };

        return rescue($read, 0, report: false);
    }

    /**
     * Laravel counts as pending every job that is not done. Of those, this returns how many cannot run without an
     * operator: [the failed jobs that were not retried, the jobs that follow them in chains].
     *
     * Each failed job takes two queries, so more than a page of them are all taken as failed and unchained.
     *
     * @return array{int, int}
     */
    private function countStuck(Batch $batch): array
    {
        /** @var list<string> $ids */
        $ids = $batch->failedJobIds;
        if ($batch->cancelled() || count($ids) > self::PAGE_SIZE) {
            return [count($ids), 0];
        }
        $failed = $chained = 0;
        foreach ($ids as $id) {
            ['row' => $row, 'state' => $state] = $this->findFailure($id);
            if ($row && ($state === null || $state === State::Dead)) {
                $failed++;
                $chained += $this->countChained($row->payload);
            }
        }

        return [$failed, $chained];
    }

    /** @return array<string, mixed> */
    private function summary(Batch $batch): array
    {
        [$stillFailed, $chained] = $this->countStuck($batch);

        return [
            'id' => $batch->id,
            'name' => $batch->name,
            // An unfinished batch need not be running, because Laravel also waits for jobs that were deleted.
            'state' => match (true) {
                $batch->cancelled() => 'cancelled',
                $batch->pendingJobs > $stillFailed + $chained => 'unfinished',
                default => $stillFailed ? 'failed' : 'done',
            },
            'total' => $batch->totalJobs,
            'done' => $batch->processedJobs(),
            // failedJobs also counts the jobs that have succeeded after a retry.
            'failed' => count($batch->failedJobIds),
            'chained' => $chained,
            'created_at' => $batch->createdAt->toISOString(),
            'finished_at' => $batch->finishedAt?->toISOString(),
        ];
    }

    private static function error(int $status, string $code, string $message): Response
    {
        return new Response(['error' => ['code' => $code, 'message' => $message]], $status);
    }
}
