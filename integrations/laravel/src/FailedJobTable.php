<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;

/**
 * Laravel's failed-job driver `database-uuids`. A failed job is both a row in failed_jobs and a dead job, which has its
 * history and steps. Deleting the row deletes the dead job, and a retried job deletes its row before it runs.
 *
 * @internal
 */
final class FailedJobTable extends DatabaseUuidFailedJobProvider
{
    private const PAGE_SIZE = 100;

    public function __construct(private readonly Application $app, DatabaseUuidFailedJobProvider $stock)
    {
        parent::__construct($stock->resolver, $stock->database, $stock->table);
    }

    public function forget($id, ...$arguments)
    {
        $row = $this->find($id);
        $isDeleted = parent::forget($id, ...$arguments);
        if ($row && $isDeleted && ($deadId = self::deadIdOf($row))) {
            $this->forgetDead($row->connection, [$deadId]);
        }

        return $isDeleted;
    }

    /** Leaves the job in the store. */
    public function forgetRow(string $uuid): void
    {
        parent::forget($uuid);
    }

    public function flush($hours = null, ...$arguments)
    {
        $this->deleteWithDeadJobs(fn() => parent::flush($hours, ...$arguments));
    }

    public function prune(\DateTimeInterface $before, ...$arguments)
    {
        return $this->deleteWithDeadJobs(fn() => parent::prune($before, ...$arguments));
    }

    /** Returns the result of $deleteRows. */
    private function deleteWithDeadJobs(\Closure $deleteRows): mixed
    {
        $linked = [];
        $rows = $this->getTable()->select('id', 'uuid', 'connection', 'payload')->lazyById(self::PAGE_SIZE);
        foreach ($rows as $row) {
            if ($deadId = self::deadIdOf($row)) {
                $linked[$row->connection][$row->uuid] = $deadId;
            }
        }
        $result = $deleteRows();
        $remaining = $linked ? array_flip($this->ids()) : [];
        foreach ($linked as $connection => $deadIds) {
            $this->forgetDead((string) $connection, array_diff_key($deadIds, $remaining));
        }

        return $result;
    }

    /** A store that is down is reported, but does not fail the deletion of rows. */
    private function forgetDead(string $connection, array $ids): void
    {
        rescue(function () use ($connection, $ids): void {
            foreach ($ids as $id) {
                Queue::of($this->app, $connection)?->forgetDead($id);
            }
        });
    }

    private static function deadIdOf(object $row): ?string
    {
        return json_decode($row->payload, true)[Job::DEAD_ID_FIELD] ?? null;
    }
}
