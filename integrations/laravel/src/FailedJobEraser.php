<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Container\Container;
use Illuminate\Queue\Failed\NullFailedJobProvider;
use Illuminate\Support\Arr;
use JobQueue\Queue as Native;

/**
 * Extends the erasure of a person's jobs to the rows of Laravel's failed-job driver, usually in failed_jobs.
 *
 * @internal
 */
final class FailedJobEraser
{
    public const FRAMEWORK = 'laravel';

    private const NOTICE =
        'Laravel keeps failed jobs in failed_jobs, which this program cannot reach; ' .
        'repeat this with "php artisan jobqueue forget"';

    public function __construct(private readonly Container $app, private readonly Queue $driver) {}

    /** Tells the store if a failure gets a row, so that an erasure from outside the application fails. */
    public function noteFailure(): void
    {
        $failer = $this->app->make('queue.failer');
        if (!($failer instanceof FailedJobs || $failer instanceof NullFailedJobProvider)) {
            rescue(fn() => $this->driver->native()->noteExternalRecords(self::FRAMEWORK, self::NOTICE));
        }
    }

    /** See JobQueue\Queue::setEraser(). */
    public function erase(array $filter, array $erased, bool $dryRun): int
    {
        $failer = $this->app->make('queue.failer');
        $ids = $failer instanceof FailedJobs ? $failer->idsInTable() : $failer->ids();
        $scratch = new Native('memory:', ['maxPayload' => Connector::MAX_PAYLOAD_BYTES]);
        $count = 0;
        foreach ($ids as $id) {
            $row = $failer->find($id);
            if ($row && (isset($erased[self::jobIdOf($row)]) || $this->matches($row, $filter, $scratch))) {
                $count++;
                if (!$dryRun) {
                    $failer->forget($id);
                }
            }
        }
        if (!$dryRun && $count === count($ids)) {
            $this->driver->native()->noteExternalRecords(self::FRAMEWORK, null);
        }

        return $count;
    }

    private static function jobIdOf(object $row): string
    {
        $fields = json_decode($row->payload, true);

        return $fields[Job::DEAD_ID_FIELD] ?? ($fields['uuid'] ?? '');
    }

    /** Pushes the row to an empty store in memory, so that the library compares it like any job. */
    private function matches(object $row, array $filter, Native $scratch): bool
    {
        if (($filter['queue'] ?? $row->queue) !== $row->queue) {
            return false;
        }
        $message = $this->driver->message($row->payload, queue: null, delay: 0);
        $message['payload']['exception'] = (string) $row->exception;
        $id = $scratch->push(...Arr::only($message, ['job', 'payload', 'sensitive', 'tags', 'group']));
        $matches = $scratch->jobs(...Arr::except($filter, 'queue')) !== [];
        $scratch->forget($id, state: 'waiting');

        return $matches;
    }
}
