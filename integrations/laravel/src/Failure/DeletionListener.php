<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Contracts\Container\Container;
use JobQueue\JobInfo;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Queue;
use JobQueue\State;

/**
 * Removes what Laravel keeps about jobs that have been deleted from the store: their rows in failed_jobs and their
 * unique locks. Their batches stay pending, as after queue:clear, because then() means that every job has succeeded.
 *
 * @internal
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
            $problems[] = self::attempt(
                fn() => $this->locks->releaseDeleted($job, $fields),
                "the deleted job \"$job->id\" may still hold its unique lock",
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
