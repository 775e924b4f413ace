<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Console\Command;
use Illuminate\Support\Arr;
use Illuminate\Support\Collection;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Fallback\Listeners;
use JobQueue\Laravel\Queue;
use JobQueue\Pools;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * Runs jobqueue:work once for each pool in config/jobqueue.php. The extension supervises them.
 *
 * @internal
 * @phpstan-type ResolvedPool array{connection: string, queues: list<string>, ...<string, scalar|list<scalar>>}
 * @phpstan-import-type PoolConfig from Settings
 */
#[AsCommand(name: 'jobqueue:start')]
final class StartCommand extends Command
{
    protected $signature = 'jobqueue:start
        {--drain= : The number of seconds that running jobs may continue after a stop request, in every pool}
        {--reload : Restart the pools whenever the code or the configuration changes, for development}
        {--json : Output the queue worker information as JSON}';

    protected $description = 'Run the pools that config/jobqueue.php defines for this environment';

    public function handle(Settings $settings): int
    {
        try {
            if (Fallback::isActive($this->laravel)) {
                return Listeners::run($this, $settings->pools());
            }
            $settings->check();
            $pools = collect($settings->pools())->map($this->resolvePool(...));

            return WorkCommand::supervise(
                fn() => Pools::run(
                    $pools->map($this->workerOptions(...))->all(),
                    fn(string $name) => $this->work($name, $pools),
                ),
                $this->option('reload'),
            );
        } catch (\InvalidArgumentException | \ValueError | \TypeError $e) {
            $this->components->error($e->getMessage());

            return self::INVALID;
        }
    }

    /**
     * @param PoolConfig $pool
     * @return ResolvedPool
     */
    private function resolvePool(array $pool, string $name): array
    {
        $connection = $pool['connection'];
        $driver =
            Queue::of($this->laravel, $connection) ??
            throw Settings::invalid(
                "the connection of the pool [$name]",
                $connection,
                'a connection with the jobqueue driver',
            );
        $driver->declareLimits();

        /** @var ResolvedPool */
        return Arr::whereNotNull(['drain' => $this->option('drain')]) + $pool + ['queues' => [$driver->getQueue()]];
    }

    /**
     * Returns the settings that Pools::run() validates before it starts any pool.
     *
     * @param ResolvedPool $pool
     * @return array<string, mixed>
     */
    private function workerOptions(array $pool): array
    {
        // Only Laravel reads `memory`, which may be a percentage.
        return array_diff_key($pool, array_flip(['connection', 'memory'])) +
            $this->driverOf($pool['connection'])->workerOptions();
    }

    /** @param Collection<string, ResolvedPool> $pools */
    private function work(string $name, Collection $pools): int
    {
        /** @var ResolvedPool $pool */
        $pool = $pools[$name];
        $queues = implode(',', $pool['queues']);
        if (!$this->option('json')) {
            if ($name === (string) $pools->keys()->first()) {
                $this->warnOfSettings();
                // The worker itself reports an outage of the store.
                rescue(fn() => $this->warnOfQueuesWithoutPool($pools), report: false);
            }
            $this->components->info("Starting the pool [$name] for the queues [$queues].");
        }
        $arguments = ['connection' => $pool['connection'], '--name' => $name, '--queue' => $queues];
        foreach (array_diff_key($pool, array_flip(['connection', 'queues'])) as $key => $value) {
            $arguments['--' . strtr($key, '_', '-')] = is_array($value) ? implode(',', $value) : $value;
        }

        return $this->call(WorkCommand::class, $arguments + array_filter(['--json' => $this->option('json')]));
    }

    /**
     * The previous worker's queues were in its command line, so it is easy to omit one from the pools.
     *
     * @param Collection<string, ResolvedPool> $pools
     */
    private function warnOfQueuesWithoutPool(Collection $pools): void
    {
        $unserved = collect();
        foreach ($pools->map(fn($pool) => $pool['connection'])->unique() as $connection) {
            $driver = $this->driverOf($connection);
            $store = $driver->native();
            $served = $pools
                ->flatMap(fn(array $pool) => array_map($driver->getQueue(...), $pool['queues']))
                ->concat(collect($store->workers())->flatMap(fn($worker) => $worker['queues']));
            foreach (collect($store->queues())->diff($served) as $queue) {
                if ($store->stats($queue, minutes: 0)->backlog > 0) {
                    $unserved->push($queue);
                }
            }
        }
        if ($unserved->isNotEmpty()) {
            $this->components->warn(
                "These queues have jobs but no pool: [{$unserved->unique()->implode(',')}]. " .
                    'Add them to a pool in config/jobqueue.php.',
            );
        }
    }

    /** Call this only for the connection of a pool that resolvePool() has accepted. */
    private function driverOf(string $connection): Queue
    {
        /** @var Queue */
        return Queue::of($this->laravel, $connection);
    }

    /** These settings come from .env, so they may differ from those that jobqueue:install has seen. */
    private function warnOfSettings(): void
    {
        $default = Settings::defaultConnection($this->laravel);
        if (!Queue::of($this->laravel, $default)) {
            $this->components->warn(
                "The default connection [$default] does not use jobqueue, so no pool runs its jobs. " .
                    'See "replaces" in config/jobqueue.php.',
            );
        }
        if (config('queue.failed.driver') !== 'database-uuids') {
            $this->components->warn(
                'The dashboard will not show failed jobs, because their driver is not "database-uuids".',
            );
        }
    }
}
