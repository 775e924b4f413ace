<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\Query\Builder;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;
use Illuminate\Support\Arr;
use JobQueue\ActionIncomplete;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Queue;

/**
 * Laravel's failed-job driver `database-uuids`, extended to keep failed_jobs consistent with the store.
 *
 * Deleting a row deletes its dead job, and a retried job deletes its row before it runs. A job with pending undos
 * cannot be deleted. It keeps its row, and the deletion throws ActionIncomplete.
 *
 * @internal
 * @phpstan-type FailedRow \stdClass&object{
 *     id: string,
 *     uuid: string,
 *     connection: string,
 *     queue: string,
 *     payload: string,
 *     exception: string
 * }
 * @method array<string> ids()
 */
final class FailedJobTable extends DatabaseUuidFailedJobProvider
{
    private const PAGE_SIZE = 100;

    public function __construct(private readonly Application $app, DatabaseUuidFailedJobProvider $stock)
    {
        parent::__construct($stock->resolver, $stock->database, $stock->table);
    }

    public function forget($id, mixed ...$arguments)
    {
        /** @var FailedRow|null $row */
        $row = $this->find($id);
        $deadId = $row ? self::deadIdOf($row) : null;
        $refusals = $deadId ? $this->forgetDead($row->connection, [$deadId]) : [];
        if ($refusals) {
            throw reset($refusals);
        }

        return parent::forget($id, ...$arguments);
    }

    /**
     * Deletes only the rows, and leaves the jobs in the store.
     *
     * @param list<string> $uuids
     */
    public function forgetRows(array $uuids): void
    {
        if ($this->hasTable()) {
            $this->getTable()->whereIn('uuid', $uuids)->delete();
        }
    }

    public function hasTable(): bool
    {
        /** @var Connection $db */
        $db = $this->resolver->connection($this->database);

        return $db->getSchemaBuilder()->hasTable($this->table);
    }

    /** Whether the row with this UUID exists, and records the failure of that dead job. */
    public function hasRowOf(string $uuid, string $deadId): bool
    {
        /** @var FailedRow|null $row */
        $row = $this->getTable()
            ->where('uuid', $uuid)
            ->first(['payload']);

        return $row && self::deadIdOf($row) === $deadId;
    }

    /**
     * @param list<string> $ids of jobs, which are normally their UUIDs
     * @return list<string> those that have a row
     */
    public function withRows(array $ids): array
    {
        $found = [];
        foreach ($this->hasTable() ? array_chunk($ids, self::PAGE_SIZE) : [] as $chunk) {
            /** @var list<string> $uuids */
            $uuids = $this->getTable()->useWritePdo()->whereIn('uuid', $chunk)->pluck('uuid')->all();
            array_push($found, ...array_intersect($chunk, $uuids));
        }

        return $found;
    }

    /** Selects the row that a job has now, and not one that a later failure inserts with the same UUID. */
    public function currentRow(string $uuid): Builder
    {
        $key = $this->getTable()->useWritePdo()->where('uuid', $uuid)->value('id');

        return $this->getTable()->useWritePdo()->where('id', $key);
    }

    public function flush($hours = null, mixed ...$arguments)
    {
        $this->deleteWithDeadJobs(fn() => parent::flush($hours, ...$arguments));
    }

    public function prune(\DateTimeInterface $before, mixed ...$arguments)
    {
        return $this->deleteWithDeadJobs(fn() => parent::prune($before, ...$arguments));
    }

    /**
     * Calls $deleteRows, which is Laravel's flush() or prune(), deletes the dead jobs of those rows, and returns the
     * call's result. Laravel can neither skip rows nor say which ones it has deleted, so this:
     *
     * 1. notes each row's dead job, and copies the rows that must stay;
     * 2. lets Laravel delete, and checks which rows are left;
     * 3. inserts the copied rows again if they are gone;
     * 4. asks the store to delete the job of every row that Laravel deleted. For a restored row the store refuses, and
     *    that exception tells the user why the row remains.
     *
     * @template T
     * @param \Closure(): T $deleteRows
     * @return T
     */
    private function deleteWithDeadJobs(\Closure $deleteRows): mixed
    {
        $deadIdsByConnection = $this->deadIdsByConnection();
        $rowsToKeep = $this->rowsWithPendingUndos($deadIdsByConnection);

        $result = $deleteRows();
        $untouchedUuids = $deadIdsByConnection ? array_flip($this->ids()) : [];

        $this->restoreRows(array_diff_key($rowsToKeep, $untouchedUuids));

        $refusals = [];
        foreach ($deadIdsByConnection as $connection => $deadIds) {
            $deadIdsOfDeletedRows = array_diff_key($deadIds, $untouchedUuids);
            $refusals += $this->forgetDead((string) $connection, $deadIdsOfDeletedRows);
        }
        if ($refusals) {
            throw reset($refusals);
        }

        return $result;
    }

    /** @return array<array<string>> for the whole table: [connection => [uuid of a row => id of its dead job]] */
    private function deadIdsByConnection(): array
    {
        $deadIds = [];
        $rows = $this->getTable()->select('id', 'uuid', 'connection', 'payload')->lazyById(self::PAGE_SIZE);
        /** @var FailedRow $row */
        foreach ($rows as $row) {
            $deadId = self::deadIdOf($row);
            if ($deadId) {
                $deadIds[$row->connection][$row->uuid] = $deadId;
            }
        }
        // Most old rows have outlived their jobs, and asking the store about each of them would take long.
        foreach ($deadIds as $connection => $ids) {
            $deadIds[$connection] = rescue(fn() => $this->actionsOf((string) $connection)?->filterDead($ids)) ?? [];
        }

        return $deadIds;
    }

    private function actionsOf(string $connection): ?DeadJobActions
    {
        // The row's connection may have been removed from `replaces` since the failure.
        return (Queue::of($this->app, $connection) ?? Queue::of($this->app, Settings::CONNECTION))?->deadJobActions();
    }

    /** @param array<object> $rows */
    private function restoreRows(array $rows): void
    {
        foreach ($rows as $row) {
            $this->getTable()->insert(Arr::except((array) $row, 'id'));
        }
    }

    /**
     * Returns the rows whose dead jobs the store would refuse to delete.
     *
     * @param array<array<string>> $deadIdsByConnection the ids of dead jobs, each under the uuid of its row
     * @return array<object> by uuid
     */
    private function rowsWithPendingUndos(array $deadIdsByConnection): array
    {
        $rows = [];
        foreach ($deadIdsByConnection as $connection => $deadIds) {
            $refusals = $this->forgetDead((string) $connection, $deadIds, dryRun: true);
            foreach (array_keys($refusals) as $uuid) {
                $rows[$uuid] = $this->getTable()->where('uuid', $uuid)->first();
            }
        }

        return array_filter($rows);
    }

    /**
     * Deletes dead jobs from the store, and returns its refusals. A store that is down is reported, but does not fail
     * the deletion of rows.
     *
     * @param array<string> $ids
     * @return array<ActionIncomplete> for the jobs that have pending undos, with the keys of $ids
     */
    private function forgetDead(string $connection, array $ids, bool $dryRun = false): array
    {
        $refusals = [];
        $forgetEach = function () use ($connection, $ids, $dryRun, &$refusals): void {
            foreach ($ids as $key => $id) {
                try {
                    $this->actionsOf($connection)?->delete($id, $dryRun);
                } catch (ActionIncomplete $e) {
                    $refusals[$key] = $e;
                }
            }
        };
        rescue($forgetEach, report: !$dryRun);

        return $refusals;
    }

    /** @param FailedRow $row */
    private static function deadIdOf(object $row): ?string
    {
        return Payload::decode($row->payload)[Job::DEAD_ID_FIELD] ?? null;
    }
}
