<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\ConnectionResolver;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;
use Illuminate\Support\Facades\Date;
use Illuminate\Support\LazyCollection;
use JobQueue\ActionIncomplete;
use JobQueue\JobInfo;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\State;

/**
 * The `jobqueue` failed-job driver. A job that has failed permanently stays in jobqueue's store as a "dead" job. This
 * class presents the dead jobs of all jobqueue connections as if they were rows of failed_jobs.
 *
 * The failures of other queue drivers are still kept in that table, so most methods combine both sources. A cancelled
 * job is dead too. It is not listed or counted, but it is found by id, flushed and pruned.
 *
 * Overridden methods end in ...$arguments, because Laravel adds parameters in minor releases.
 *
 * @internal
 */
final class FailedJobs extends DatabaseUuidFailedJobProvider
{
    public function __construct(private readonly Application $app)
    {
        parent::__construct(
            $app['db'],
            $app['config']['queue.failed.database'],
            $app['config']['queue.failed.table'] ?? 'failed_jobs',
        );
        // On a developer's machine without the extension, Fallback keeps the jobs in an SQLite file. If the application
        // has no table of failed jobs, this object is initialized again with the table in that file.
        if (
            Fallback::isActive($app) &&
            extension_loaded('pdo_sqlite') &&
            !rescue($this->hasTable(...), report: false)
        ) {
            $resolver = new ConnectionResolver(['fallback' => $app->make(Fallback::class)->database()]);
            parent::__construct($resolver, 'fallback', 'failed_jobs');
        }
    }

    public static function isConfigured(\ArrayAccess $app): bool
    {
        return $app['config']['queue.failed.driver'] === 'jobqueue';
    }

    /** Inserts a row only for other queue drivers. Job::delete() has already stored a jobqueue job as dead. */
    public function log($connection, $queue, $payload, $exception, ...$arguments)
    {
        $usesJobqueue = Queue::of($this->app, $connection) !== null;
        if ($usesJobqueue) {
            return json_decode($payload)->uuid ?? null;
        }

        return parent::log($connection, $queue, $payload, $exception, ...$arguments);
    }

    /** Returns the ids of the dead jobs, the most recently dispatched first, and then those in the table. */
    public function ids($queue = null, ...$arguments)
    {
        $deadIds = $this->deadRows($queue)->pluck('pushedAtMs', 'id')->collect()->sortDesc()->keys();

        return array_values(array_unique([...$deadIds, ...$this->idsInTable($queue, ...$arguments)]));
    }

    private function idsInTable($queue = null, ...$arguments): array
    {
        return $this->hasTable() ? parent::ids($queue, ...$arguments) : [];
    }

    public function all(...$arguments)
    {
        return $this->mapAll(static fn(object $row) => $row, ...$arguments);
    }

    /**
     * Like all(), but returns the result of $convert for each row.
     *
     * @param \Closure $convert replaces each row as soon as it is read, so that its payload can be freed
     */
    public function mapAll(\Closure $convert, ...$arguments): array
    {
        $rows = [];
        foreach ($this->deadRows()->concat($this->hasTable() ? parent::all(...$arguments) : []) as $row) {
            // A dead job that also has a row in the table is listed once.
            $rows[$row->id] ??= ['time' => $row->failed_at, 'row' => $convert($row)];
        }

        return collect($rows)->sortByDesc('time')->pluck('row')->all();
    }

    public function count($connection = null, $queue = null, ...$arguments)
    {
        $deadIds = $this->deadRows($queue)
            ->when($connection, fn($rows) => $rows->where('connection', $connection))
            ->pluck('id')
            ->all();
        if (!$this->hasTable()) {
            return count(array_unique($deadIds));
        }

        $deadIdsWithoutRow = array_diff(array_unique($deadIds), parent::ids());

        return count($deadIdsWithoutRow) + parent::count($connection, $queue, ...$arguments);
    }

    public function find($id, ...$arguments)
    {
        return $this->findDead($id) ?? ($this->hasTable() ? parent::find($id, ...$arguments) : null);
    }

    public function findDead(mixed $id): ?object
    {
        foreach (Queue::all($this->app) as $driver) {
            try {
                $info = $driver->native()->find((string) $id);
            } catch (\ValueError) {
                break; // No job can have this id.
            }
            if ($info?->state === State::Dead && str_starts_with($info->name, Queue::PREFIX)) {
                return self::row($driver, $info);
            }
        }

        return null;
    }

    public function forget($id, ...$arguments)
    {
        $dead = $this->findDead($id);
        $wasDead = $dead && Queue::of($this->app, $dead->connection)->deadJobActions()->delete($dead->id);

        return ($this->hasTable() && parent::forget($id, ...$arguments)) || $wasDead;
    }

    /** Deletes the rows that jobs have if they failed under the driver `database-uuids`. */
    public function forgetRows(array $uuids): void
    {
        if ($this->hasTable()) {
            $this->getTable()->whereIn('uuid', $uuids)->delete();
        }
    }

    public function flush($hours = null, $queue = null, ...$arguments)
    {
        if ($this->hasTable()) {
            parent::flush($hours, $queue, ...$arguments);
        }
        $this->deleteDead($hours ? $hours * 3600 : null, $queue);
    }

    public function prune(\DateTimeInterface $before, ...$arguments)
    {
        return ($this->hasTable() ? parent::prune($before, ...$arguments) : 0) +
            $this->deleteDead(max(0, Date::now()->getTimestamp() - $before->getTimestamp()), null);
    }

    /**
     * Deletes the failed Laravel jobs, but no cancelled ones, and returns their number. $olderThan is in seconds.
     *
     * It deletes by name and age instead of by id, so that a job that is retried and fails again meanwhile is kept.
     */
    private function deleteDead(int|float|null $olderThan, ?string $queue): int
    {
        $deleted = 0;
        $refusal = null;
        foreach (Queue::all($this->app) as $driver) {
            $names = $driver->deadJobs($queue, $olderThan)->pluck('name')->unique(strict: true);
            foreach ($names as $name) {
                try {
                    $deleted += $driver->withoutDeletionListener(
                        static fn($native) => $native->delete(
                            queue: $queue,
                            state: 'dead',
                            name: $name,
                            olderThan: $olderThan,
                        ),
                    );
                } catch (ActionIncomplete $e) {
                    // The store keeps a job that may still have to reverse its steps. The others are deleted anyway.
                    $refusal ??= $e;
                }
            }
        }

        return $refusal ? throw $refusal : $deleted;
    }

    /** Yields a row for each dead job. A job appears more than once if several connections share its store. */
    private function deadRows(?string $queue = null): LazyCollection
    {
        return LazyCollection::make(Queue::all($this->app))->flatMap(
            fn($driver) => $driver->deadJobs($queue)->map(fn($info) => self::row($driver, $info)),
        );
    }

    /** The columns of failed_jobs, in the order that queue:failed expects, and then those that only a dead job has. */
    private static function row(Queue $driver, JobInfo $info): object
    {
        return (object) [
            'id' => $info->id,
            'connection' => $driver->getConnectionName(),
            'queue' => $info->queue,
            'payload' => Payload::envelopeOf($info) ?? '{}',
            'exception' => self::describeError($info),
            'failed_at' => Date::instance($info->diedAt)->setTimezone(date_default_timezone_get())->toDateTimeString(),
            'reason' => $info->reason,
            'isDeadJob' => true,
            'pushedAtMs' => (int) $info->enqueuedAt->format('Uv'),
        ];
    }

    /** Formats the job's last error as PHP formats an exception. An error such as a crash has no class. */
    private static function describeError(JobInfo $info): string
    {
        $error = $info->lastError;
        if (isset($error['class'])) {
            return "{$error['class']}: {$error['message']} in {$error['location']}\nStack trace:\n{$error['trace']}";
        }
        $trace = isset($error['trace']) ? "\nStack trace:\n{$error['trace']}" : '';

        return ($error['message'] ?? $info->reason) . $trace;
    }

    /** An application that uses only jobqueue connections needs no table. */
    private function hasTable(): bool
    {
        return $this->resolver->connection($this->database)->getSchemaBuilder()->hasTable($this->table);
    }
}
