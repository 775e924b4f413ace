<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Contracts\Foundation\Application;
use JobQueue\ActionIncomplete;
use JobQueue\JobInfo;
use JobQueue\Laravel\Configuration\Connector;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\NotFound;
use JobQueue\Queue as Native;
use JobQueue\State;

/**
 * Deletes a dead job after a week if its row in failed_jobs can replace it, unless `keep_dead` is set (rule F4).
 *
 * The store's own retention cannot do this. It is fixed when a job becomes dead, and Laravel writes the row only after
 * that, or fails to.
 *
 * @internal
 * @phpstan-import-type ConnectionConfig from Settings
 */
final class DeadJobExpiry
{
    private const KEEP_SECONDS = 7 * 86400;

    /** A pass is short, because its worker starts no job meanwhile. The next pass continues where it has ended. */
    private const PAGES_PER_PASS = 4;
    private const PAGE_SIZE = 25;
    private const PASS_INTERVAL_SECONDS = 10;

    /** The pause after a pass that has reached the last job, or has failed. */
    private const SCAN_INTERVAL_SECONDS = 3600;

    private int $nextPassAt = 0;

    public function __construct(private readonly Application $app) {}

    public function runIfDue(string $connection): void
    {
        if (time() < $this->nextPassAt) {
            return;
        }
        $this->nextPassAt = time() + self::PASS_INTERVAL_SECONDS;

        $config = Settings::connection($this->app, $connection);
        if ($this->appliesTo($config)) {
            rescue(fn() => $this->runPassIfDue($config, "jobqueue:expiry:$connection"));
        }
    }

    /**
     * The cache has $key until the next pass is due, so that only one of the connection's workers runs it.
     *
     * @param ConnectionConfig $config
     */
    private function runPassIfDue(#[\SensitiveParameter] array $config, string $key): void
    {
        // A child of jobqueue:work would otherwise keep a connection that it does not need for its jobs.
        $openStore = fn() => $this->app->make(Connector::class)->openTemporary($config);
        // With SQLite, looking takes no server's connection, but writing to the cache may lock the application's file.
        $isSqlite = str_starts_with($this->app->make(Store::class)->dsn($config), 'sqlite:');
        if ($isSqlite && !self::oldJobs($openStore(), cursor: null)) {
            return;
        }
        // The worker itself reports an outage of the cache.
        if (rescue(fn() => $this->app->make('cache')->add($key, true, self::SCAN_INTERVAL_SECONDS), report: false)) {
            $this->runPass($openStore(), $key);
        }
    }

    /** @param ConnectionConfig $config */
    private function appliesTo(#[\SensitiveParameter] array $config): bool
    {
        return ($config['driver'] ?? null) === 'jobqueue' &&
            extension_loaded('jobqueue') &&
            !$this->app->runningUnitTests() &&
            !Connector::setsKeepDead($config) &&
            $this->app->make('queue.failer') instanceof FailedJobTable;
    }

    private function runPass(Native $store, string $key): void
    {
        /** @var string|null $cursor */
        $cursor = $this->app->make('cache')->pull("$key:cursor");
        for ($page = 0; $page < self::PAGES_PER_PASS; $page++) {
            $jobs = self::oldJobs($store, $cursor);
            if (!$jobs || !$this->app->make('queue.failer')->hasTable()) {
                return;
            }
            try {
                $ids = array_column(array_filter($jobs, fn($job) => $this->isReplaceable($store, $job)), 'id');
                if ($ids) {
                    $store->delete($ids, state: State::Dead);
                }
            } catch (NotFound | ActionIncomplete) {
                // Someone has just retried or deleted one of the jobs. A later pass finds any that are left.
            }
            $cursor = end($jobs)->cursor;
        }
        $this->app->make('cache')->put("$key:cursor", $cursor, self::KEEP_SECONDS);
        $this->app->make('cache')->put($key, true, self::PASS_INTERVAL_SECONDS);
    }

    /** @return list<JobInfo> without cancelled jobs */
    private static function oldJobs(Native $store, ?string $cursor): array
    {
        return $store->jobs(state: State::Dead, limit: self::PAGE_SIZE, after: $cursor, olderThan: self::KEEP_SECONDS);
    }

    /** A row has neither the link to a parent job (flowId), nor the stored steps and signals. */
    private function isReplaceable(Native $store, JobInfo $job): bool
    {
        $uuid = Payload::decode(Payload::envelopeOf($job))['uuid'] ?? null;

        return $job->keptUntil === null &&
            $job->flowId === null &&
            is_string($uuid) &&
            $this->app->make('queue.failer')->hasRowOf($uuid, $job->id) &&
            !$store->steps($job->id);
    }
}
