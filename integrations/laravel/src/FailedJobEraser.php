<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Container\Container;
use Illuminate\Queue\Failed\NullFailedJobProvider;
use JobQueue\ActionIncomplete;
use JobQueue\Internal\QueueInternals;

/**
 * Extends the erasure of a person's jobs to the rows of Laravel's failed-job driver, usually in failed_jobs.
 *
 * @internal
 */
final class FailedJobEraser
{
    private const NOTICE =
        'Laravel keeps failed jobs in failed_jobs, which this program cannot reach; ' .
        'repeat this with "php artisan jobqueue forget"';

    public function __construct(private readonly Container $app, private readonly Queue $driver) {}

    /** Tells the store if a failure gets a row, so that an erasure from outside the application fails. */
    public function noteFailure(): void
    {
        $failer = $this->app->make('queue.failer');
        if (!($failer instanceof FailedJobs || $failer instanceof NullFailedJobProvider)) {
            rescue(
                fn() => QueueInternals::noteExternalRecords($this->driver->native(), Eraser::FRAMEWORK, self::NOTICE),
            );
        }
    }

    /** @return array{int, list<int|string>} the number of erased rows, and the ids of those with a mixed chain */
    public function erase(ErasureFilter $filter, array $erased, bool $dryRun): array
    {
        $failer = $this->app->make('queue.failer');
        $ids = $failer instanceof FailedJobs ? $failer->idsInTable() : $failer->ids();
        $chainHolders = [];
        $count = 0;
        foreach ($ids as $id) {
            if (!($row = $failer->find($id))) {
                continue;
            }
            try {
                $matches = $filter->matches($row->queue, $row->payload, (string) $row->exception);
            } catch (ActionIncomplete) {
                $chainHolders[] = $id;
                continue;
            }
            if ($matches || isset($erased[self::jobIdOf($row)])) {
                try {
                    if (!$dryRun) {
                        $failer->forget($id);
                    }
                    $count++;
                } catch (ActionIncomplete) {
                    // The row stays with its dead job, whose pending undos the erasure has reported.
                }
            }
        }
        if (!$dryRun && $count === count($ids)) {
            QueueInternals::noteExternalRecords($this->driver->native(), Eraser::FRAMEWORK, null);
        }

        return [$count, $chainHolders];
    }

    private static function jobIdOf(object $row): string
    {
        $fields = json_decode($row->payload, true);

        return $fields[Job::DEAD_ID_FIELD] ?? ($fields['uuid'] ?? '');
    }
}
