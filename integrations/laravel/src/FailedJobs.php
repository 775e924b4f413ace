<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Failed\CountableFailedJobProvider;
use Illuminate\Queue\Failed\DatabaseFailedJobProvider;
use Illuminate\Queue\Failed\FailedJobProviderInterface;
use Illuminate\Queue\Failed\PrunableFailedJobProvider;
use JobQueue\NotFound;
use JobQueue\Queue as Native;
use JobQueue\State;

/**
 * Wraps the application's failed-job provider. A failed job has two records: a row in that provider, and a dead job in the store,
 * which the dashboard shows. The row's payload contains the id of the dead job.
 *
 * The dead job decides which retry runs, because only one client can retry or delete it. queue:retry deletes it before it pushes
 * the row's payload. A retry in the store requeues it, and the worker deletes the row before it runs the job.
 *
 * @internal
 */
final class FailedJobs implements FailedJobProviderInterface, CountableFailedJobProvider, PrunableFailedJobProvider
{
    private const ID_KEY = 'deadJobId';

    private Job|DeadJob|null $failing = null;

    public function __construct(private readonly FailedJobProviderInterface $rows, private readonly Application $app)
    {
    }

    /** Notes the job that is about to be logged, because Laravel passes only its payload to log(). */
    public function expect(JobContract $job): void
    {
        if ($job instanceof Job || $job instanceof DeadJob) {
            $this->failing = $job;
        }
    }

    public function log($connection, $queue, $payload, $exception)
    {
        $job = $this->failing;
        if ($job?->getRawBody() !== $payload || ! ($fields = json_decode($payload)) instanceof \stdClass) {
            return $this->rows->log($connection, $queue, $payload, $exception);
        }
        if ($job instanceof DeadJob && ! $job->wasDelivered()) {
            // If this job is retried in the store, the worker cannot tell it from a new job (see Job::wasDead()).
            // A row would therefore stay, and queue:retry would run the job again.
            return null;
        }
        $fields->{self::ID_KEY} = $job->getJobId();
        $id = $this->rows->log($connection, $queue, json_encode($fields, JSON_UNESCAPED_UNICODE | JSON_PRESERVE_ZERO_FRACTION), $exception);
        if ($job instanceof Job && $job->isNoLongerDead()) {
            $this->forgetRowOf($job); // The worker that runs the retry may have looked for the row too early.
        }

        return $id;
    }

    /** A job that is waiting or running is not found, so that queue:retry skips it. */
    public function find($id)
    {
        $row = $this->rows->find($id);
        [$store, $jobId] = $this->deadJobOf($row);

        return in_array($store?->find($jobId)?->state, [null, State::Dead], true) ? $row : null;
    }

    public function forget($id)
    {
        $this->deleteDeadJob(...$this->deadJobOf($this->rows->find($id)));

        return $this->rows->forget($id);
    }

    public function flush($hours = null)
    {
        $this->deleteWithDeadJobs(fn () => $this->rows->flush($hours));
    }

    public function prune(\DateTimeInterface $before)
    {
        if (! $this->rows instanceof PrunableFailedJobProvider) {
            throw new \LogicException('The ['.class_basename($this->rows).'] failed job storage driver does not support pruning.');
        }

        return $this->deleteWithDeadJobs(fn () => $this->rows->prune($before));
    }

    public function ids($queue = null)
    {
        return $this->rows->ids($queue);
    }

    public function all()
    {
        return $this->rows->all();
    }

    public function count($connection = null, $queue = null)
    {
        return $this->rows instanceof CountableFailedJobProvider
            ? $this->rows->count($connection, $queue)
            : collect($this->all())->filter(fn ($row) => $row->connection === ($connection ?? $row->connection)
                && $row->queue === ($queue ?? $row->queue))->count();
    }

    public function __call(string $method, array $arguments): mixed
    {
        return $this->rows->$method(...$arguments);
    }

    /**
     * Deletes the dead job of a row that queue:retry is about to push. A row whose dead job was deleted earlier can still be retried.
     *
     * @throws \RuntimeException if the job was retried in the store after find() had returned the row
     */
    public function claim(object $row): void
    {
        [$store, $jobId] = $this->deadJobOf($row);
        // A retried job that has already finished is missing from the store, but then its worker has deleted the row.
        if ($store && ! $this->deleteDeadJob($store, $jobId) && ($store->find($jobId) || ! $this->rows->find($row->id))) {
            throw new \RuntimeException("The failed job [$row->id] has just been retried elsewhere. Run the command again for the others.");
        }
    }

    /** Deletes the row of a job that was retried in the store. */
    public function forgetRowOf(Job $job): void
    {
        if ($this->rows instanceof DatabaseFailedJobProvider) {
            // This provider numbers its rows. The others identify a row by the job's UUID.
            ['database' => $database, 'table' => $table] = $this->app['config']['queue.failed'];
            $this->app['db']->connection($database)->table($table)->where('payload', 'like', "%\"{$job->getJobId()}\"%")->delete();
        } elseif ($job->uuid() !== null) {
            $this->rows->forget($job->uuid());
        }
    }

    /** Comparing the ids before and after the deletion works with every provider, whatever its rule for the age of a row. */
    private function deleteWithDeadJobs(\Closure $deleteRows): mixed
    {
        $deadJobs = [];
        foreach ($this->ids() as $id) {
            $deadJobs[$id] = $this->deadJobOf($this->rows->find($id));
        }
        $result = $deleteRows();
        foreach (array_diff_key($deadJobs, array_flip($this->ids())) as $deadJob) {
            $this->deleteDeadJob(...$deadJob);
        }

        return $result;
    }

    /** @return array{Native, string}|array{null, null} the store and the job id; nulls for a row of another driver */
    private function deadJobOf(?object $row): array
    {
        $jobId = json_decode($row->payload ?? '', true)[self::ID_KEY] ?? null;
        $driver = $jobId === null ? null : Queue::of($this->app, $row->connection);

        return $driver ? [$driver->native(), $jobId] : [null, null];
    }

    private function deleteDeadJob(?Native $store, ?string $jobId): bool
    {
        try {
            return (bool) $store?->forget($jobId);
        } catch (NotFound) {
            return false;
        }
    }
}
