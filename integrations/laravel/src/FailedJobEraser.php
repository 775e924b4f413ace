<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Container\Container;
use Illuminate\Queue\Failed\NullFailedJobProvider;
use JobQueue\ActionIncomplete;
use JobQueue\Internal\QueueInternals;

/**
 * Deletes the matching records of Laravel's failed-job driver, usually rows of failed_jobs, when `jobqueue forget`
 * erases one person's jobs. Eraser calls it.
 *
 * @internal
 */
final class FailedJobEraser
{
    private const USE_ARTISAN_MESSAGE =
        'Laravel keeps failed jobs in failed_jobs, which this program cannot reach; ' .
        'repeat this with "php artisan jobqueue forget"';

    public function __construct(private readonly Container $app, private readonly Queue $driver) {}

    /**
     * Job calls this when it fails. If the failed-job driver keeps a copy outside jobqueue's store, this leaves a note
     * in the store. The standalone jobqueue program cannot delete such copies, so the note makes it tell the user to
     * erase with Artisan.
     */
    public function noteFailure(): void
    {
        $failer = $this->app->make('queue.failer');
        if (!($failer instanceof FailedJobs || $failer instanceof NullFailedJobProvider)) {
            rescue(
                fn() => QueueInternals::noteExternalRecords(
                    $this->driver->native(),
                    Eraser::FRAMEWORK,
                    self::USE_ARTISAN_MESSAGE,
                ),
            );
        }
    }

    /**
     * Deletes each row that matches the filter, or whose job was erased in the store.
     *
     * @param array $erased its keys are the ids of the jobs that were erased in the store
     * @return array{int, list<int|string>} the number of deleted rows, and the ids of the rows that were kept because
     *     only a part of their chain matches
     */
    public function erase(ErasureFilter $filter, array $erased, bool $dryRun): array
    {
        $failer = $this->app->make('queue.failer');
        $ids = $failer instanceof FailedJobs ? $failer->idsInTable() : $failer->ids();
        $partlyMatching = [];
        $count = 0;
        foreach ($ids as $id) {
            $row = $failer->find($id);
            if (!$row) {
                continue;
            }
            try {
                $matches = $filter->matches($row->queue, $row->payload, (string) $row->exception);
            } catch (ActionIncomplete) {
                $partlyMatching[] = $id;
                continue;
            }
            if ($matches || isset($erased[self::jobIdOf($row)])) {
                try {
                    if (!$dryRun) {
                        $failer->forget($id);
                    }
                    $count++;
                } catch (ActionIncomplete) {
                    // The store keeps a job that may still have to reverse its steps (see HasSteps), so the row stays
                    // too. `jobqueue forget` has already reported that job.
                }
            }
        }
        // No rows remain, so the note of noteFailure() is removed.
        if (!$dryRun && $count === count($ids)) {
            QueueInternals::noteExternalRecords($this->driver->native(), Eraser::FRAMEWORK, null);
        }

        return [$count, $partlyMatching];
    }

    /** Returns the id that the row's job has, or had, in the store. */
    private static function jobIdOf(object $row): string
    {
        $fields = json_decode($row->payload, true);

        return $fields[Job::DEAD_ID_FIELD] ?? ($fields['uuid'] ?? '');
    }
}
