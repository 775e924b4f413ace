<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Bus\BatchRepository;
use Illuminate\Contracts\Container\Container;
use JobQueue\JobInfo;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Payload\SerializedJob;
use JobQueue\Laravel\Queue;
use JobQueue\State;

/**
 * Removes what Laravel keeps about jobs that have been deleted from the store: their rows in failed_jobs, their unique
 * locks and their places in batches.
 *
 * @internal
 * @phpstan-import-type Fields from Payload
 */
final class DeletionListener
{
    public function __construct(private readonly Container $app, private readonly UniqueLocks $locks) {}

    /**
     * @param list<JobInfo> $jobs
     * @throws \RuntimeException with a message that says what remains
     */
    public function __invoke(array $jobs): void
    {
        $uuids = $problems = [];
        foreach ($jobs as $job) {
            if (!str_starts_with($job->name, Queue::PREFIX)) {
                continue;
            }
            $fields = Payload::decode(Payload::envelopeOf($job));
            $uuids[] = $fields['uuid'] ?? $job->id;
            if (!isset($fields['data']['commandName']) || self::hasEndedInLaravel($job)) {
                continue;
            }
            // The lock comes first, because a callback of the batch may dispatch the same job again.
            $problems[] = self::attempt(
                fn() => $this->locks->releaseDeleted($job, $fields),
                "the deleted job \"$job->id\" may still hold its unique lock",
            );
            $problems[] = self::attempt(
                fn() => $this->updateBatch($fields),
                "the deleted job \"$job->id\" may still count in its batch",
            );
        }
        $problems[] = self::attempt(fn() => $this->deleteFailedRows($uuids), 'rows may remain in failed_jobs');

        $problems = array_values(array_filter($problems));
        if ($problems) {
            $count = count($problems);

            throw new \RuntimeException(($count > 1 ? "$count errors were logged; " : '') . $problems[0]);
        }
    }

    /** Returns a description of the error, if any. The jobs are gone, so one error must not stop the other cleanups. */
    private static function attempt(\Closure $cleanup, string $consequence): ?string
    {
        try {
            $cleanup();

            return null;
        } catch (\Throwable $e) {
            $problem = "$consequence: {$e->getMessage()}";
            report(new \RuntimeException($problem, previous: $e));

            return $problem;
        }
    }

    private static function hasEndedInLaravel(JobInfo $job): bool
    {
        return $job->state === State::Done || ($job->state === State::Dead && $job->reason !== 'cancelled');
    }

    /**
     * Counts the job as processed, as Laravel does for one that it discards. That runs the due callbacks.
     *
     * @param Fields $fields
     */
    private function updateBatch(array $fields): void
    {
        /** @var array{chained?: ?list<string>, ...} $properties */
        $properties = SerializedJob::propertiesOf(SerializedJob::commandOf($fields));
        $batchId = $properties['batchId'] ?? ($fields['data']['batchId'] ?? null);
        // Only the trait Batchable makes this property the id of a batch. A class that is gone may have had it.
        $class = $fields['data']['commandName'] ?? '';
        if (!is_string($batchId) || (class_exists($class) && !method_exists($class, 'withBatchId'))) {
            return;
        }
        $batch = $this->app->make(BatchRepository::class)->find($batchId);
        // A job that has failed and was retried still counts as failed. Counting it twice would run finally() early.
        if (!$batch || in_array($fields['uuid'], $batch->failedJobIds, true)) {
            return;
        }

        $batch->recordSuccessfulJob($fields['uuid']);
        // The batch also waits for the rest of the job's chain.
        foreach ($properties['chained'] ?? [] as $member) {
            if ((SerializedJob::propertiesOf($member)['batchId'] ?? null) === $batchId) {
                $batch->recordSuccessfulJob($fields['uuid']);
            }
        }
    }

    /** @param list<string> $uuids */
    private function deleteFailedRows(array $uuids): void
    {
        $failer = $this->app->make('queue.failer');
        if ($failer instanceof FailedJobTable) {
            $failer->forgetRows($uuids);

            return;
        }
        // A driver with numeric ids must not get a UUID, which MySQL would convert to the number of another row.
        /** @var array<int|string> $ids */
        $ids = $failer->ids();
        foreach (array_intersect($ids, $uuids) as $uuid) {
            $failer->forget($uuid);
        }
    }
}
