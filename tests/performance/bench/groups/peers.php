<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares jobqueue with other queues (peers), and so measures the table in README.md. Where a peer's best
 * setting depends on the machine, each run tries several and counts the fastest.
 */
final class Peers extends ApplicationBenchmark
{
    private const BULLMQ_CONCURRENCIES = [50, 200, 500];
    private const GRAPHILE_LOCAL_QUEUE_SIZES = [500, 2000, 5000];
    private const DBOS_POOL_SIZES = [10, 30, 90];
    private const STEPS_PER_JOB = 10;

    public function run(): array
    {
        $results = parent::run() + (new Mail($this->build, $this->store, $this->quick))->run();
        $results += (new Celery($this->build, $this->store, $this->quick))->run();
        return $this->store->name === 'redis'
            ? $results + (new Laravel($this->build, $this->store, $this->quick))->run()
            : $results;
    }

    protected function measure(): void
    {
        /* Each comparison is a method that returns the rates of jobqueue and of the peer. */
        $comparisons = match ($this->store->name) {
            'redis' => ['laravel', 'messenger', 'bullmq'],
            'postgres' => ['laravel', 'messenger', 'graphile', 'dbos', 'dbosAsync'],
            'mariadb' => ['laravel'],
        };
        foreach ($comparisons as $name) {
            for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
                [$ours, $theirs] = $this->$name();
                $this->log(sprintf('peers: %s %d/s, jobqueue %d/s', $name, $theirs, $ours));
                $this->record("against_$name", $ours);
                $this->record("peer_$name", $theirs);
            }
        }
    }

    private function laravel(): array
    {
        return [$this->laravelRate('jobqueue:work', '--quiet'), $this->laravelRate('queue:work', '--quiet')];
    }

    private function messenger(): array
    {
        return [
            $this->symfonyRate('jobqueue'),
            $this->symfonyRate($this->store->name === 'redis' ? 'redis' : 'doctrine'),
        ];
    }

    private function bullmq(): array
    {
        $jobs = $this->scaled(100_000);
        [$rate] = $this->timeDrain($this->backlog($jobs), processes: 1, maxJobs: 0, minExpected: $jobs);
        return [$rate, $this->bestRate('drain.js', ['bullmq', $jobs], self::BULLMQ_CONCURRENCIES)];
    }

    private function graphile(): array
    {
        $this->store->setAutovacuum(false); /* it would slow down only one of the two */
        $dsn = $this->backlog($jobs = $this->scaled(200_000));
        $this->store->analyze();
        [$ours] = $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $jobs);
        $theirs = $this->bestRate('drain.js', ['graphile', $jobs], self::GRAPHILE_LOCAL_QUEUE_SIZES);
        $this->store->drop('queue');
        $this->store->setAutovacuum(true);
        return [$ours, $theirs];
    }

    /* PHP jobs without added latency. DBOS's default pool already has a connection for each running workflow. */
    private function dbos(): array
    {
        $jobs = $this->scaled(800);
        $this->call('run_steps', $this->backlog($jobs), self::STEPS_PER_JOB, $this->ledger, self::PROCESSES);
        return [
            $this->stepsPerSecond($jobs, self::STEPS_PER_JOB),
            $this->bestRate('steps.js', [$jobs, self::STEPS_PER_JOB, self::PROCESSES], [self::DBOS_POOL_SIZES[0]]),
        ];
    }

    /* Python coroutines in one process, with added latency. */
    private function dbosAsync(): array
    {
        [$jobs, $concurrency] = [$this->scaled(800), 100];
        $this->call(
            'python_run_async_steps',
            $this->proxy->dsn($this->backlog($jobs)),
            self::STEPS_PER_JOB,
            $this->ledger,
            $concurrency,
        );
        return [
            $this->stepsPerSecond($jobs, self::STEPS_PER_JOB),
            $this->bestRate(
                'steps.js',
                [$jobs, self::STEPS_PER_JOB, $concurrency],
                self::DBOS_POOL_SIZES,
                $this->proxy,
            ),
        ];
    }

    /*
     * Runs a script of peers/ on an empty store with each setting as its last argument, and returns the highest rate
     * that it prints.
     */
    private function bestRate(string $script, array $arguments, array $settings, ?Proxy $proxy = null): float
    {
        $rates = [];
        foreach ($settings as $setting) {
            $dsn = strtok($this->fresh('peer'), '?');
            $rates[] = $rate = (float) $this->execute([
                'env',
                "NODE_PATH={$this->installPeers()}",
                'NODE_ENV=production',
                'timeout',
                '600',
                'node',
                '--no-deprecation',
                dirname(__DIR__) . "/peers/$script",
                $proxy?->dsn($dsn) ?? $dsn,
                ...$arguments,
                $setting,
            ]);
            $this->log(sprintf('peers: %s %s %d: %d/s', $script, implode(' ', $arguments), $setting, $rate));
        }
        $this->store->drop('peer');
        return max($rates);
    }

    /* Installs the packages of peers/package.json unless they are up to date, and returns their directory. */
    private function installPeers(): string
    {
        [$lock, $directory] = [dirname(__DIR__) . '/peers/package-lock.json', "$this->build/bench-peers"];
        if (@file_get_contents("$directory/installed.json") !== file_get_contents($lock)) {
            @mkdir($directory);
            copy(dirname(__DIR__) . '/peers/package.json', "$directory/package.json");
            copy($lock, "$directory/package-lock.json");
            $this->execute(['npm', 'ci', '--prefix', $directory, '--ignore-scripts', '--no-audit', '--no-fund']);
            copy($lock, "$directory/installed.json");
        }
        return "$directory/node_modules";
    }
}
