<?php

/* SPDX-License-Identifier: MIT
 *
 * Whole applications with default options, and with network latency between the workers and the store.
 * doc/internals/performance.md describes the rows. Each job sleeps and then appends its process id to the ledger.
 */
final class Applications extends Benchmark
{
    use LaravelApplication;

    private const PROCESSES = 8;
    private const JOBS = 4000;
    private const JOB_MICROSECONDS = 5000;
    private const ONE_WAY_MICROSECONDS = 500;
    private const MAX_SECONDS = 3;
    private Proxy $proxy;

    public function run(): array
    {
        if (!$this->store instanceof Server) {
            return [];
        }
        $this->record('app_ideal', self::PROCESSES * 1e6 / self::JOB_MICROSECONDS);
        $this->proxy = new Proxy($this->build, $this->store, self::ONE_WAY_MICROSECONDS);
        $this->laravel();
        $this->script('python', $this->python('applications/python_app.py'));
        if ($this->store->name === 'redis') {
            $this->script('celery', ['C_FORCE_ROOT=1', 'PYTHONWARNINGS=ignore', ...$this->python('applications/celery_app.py')]);
        }
        $this->symfony();
        $this->django();
        $this->proxy->close();
        return $this->results();
    }

    private function laravel(): void
    {
        $this->install();
        $this->ledger = "$this->storage/ledger";
        /* The cache is in files, so that only the queue's own round trips are delayed. */
        $this->configure(cache: 'file', proxy: $this->proxy);
        $this->pushLaravelJobs('stock');
        $this->measure('stock', array_fill(0, self::PROCESSES, $this->artisan('queue:work', 'stock')));
        foreach (['laravel' => [], 'laravel_quiet' => ['--quiet'], 'laravel_tries' => ['--tries=3']] as $name => $options) {
            $this->pushLaravelJobs('bridge');
            $this->measure($name, [$this->artisan('jobqueue:work', 'bridge', '--processes=' . self::PROCESSES, ...$options)]);
        }
        $this->record('app_against_stock', $this->results()['app_laravel'][0]);
    }

    private function pushLaravelJobs(string $connection): void
    {
        $this->fresh();
        $this->pushInBulk($connection, $this->scaled(self::JOBS), 'new Fixtures\SleepingJob(' . self::JOB_MICROSECONDS . ')');
    }

    private function symfony(): void
    {
        $app = $this->execute([dirname(__DIR__, 2) . '/integrations/symfony/tests/install-app', $this->build]);
        $directory = "$this->build/bench/symfony";
        $this->execute(['rm', '-rf', $directory]); /* it holds the compiled container of an earlier run */
        mkdir($directory);
        $this->script('symfony', ["BENCH_APP=$app", "BENCH_DIRECTORY=$directory", ...$this->php(__DIR__ . '/applications/symfony_app.php')]);
    }

    private function django(): void
    {
        if (is_file($interpreter = "$this->build/frameworks/bin/python")) {
            $this->script('django', $this->python('applications/django_app.py', $interpreter));
        } else {
            $this->log('applications: django is not measured, because installing Django 6 needs micromamba');
        }
    }

    /* Measures a script of applications/. The command may begin with environment variables. */
    private function script(string $name, array $command): void
    {
        $dsn = $this->fresh();
        $with = fn(string $dsn, mixed ...$arguments)
            => ['env', "BENCH_LEDGER=$this->ledger", "BENCH_DSN=$dsn", ...$command, ...array_map(strval(...), $arguments)];
        $this->execute($with($dsn, 'push', $this->scaled(self::JOBS), self::JOB_MICROSECONDS));
        $this->measure($name, [$with($this->proxy->dsn($dsn), 'work', self::PROCESSES)]);
    }

    /* Starts the workers and records their steady rate, which excludes their start and the end of the backlog. */
    private function measure(string $name, array $commands): void
    {
        $this->log("applications: $name");
        $jobs = $this->scaled(self::JOBS);
        $workers = array_map(fn(array $command) => new Subprocess($command, interactive: false), $commands);
        try {
            $this->awaitLedgerLines($jobs / 20, 60);
            [$start, $before] = $this->sampleWhen(fn(array $pids) => count(array_unique($pids)) >= self::PROCESSES || count($pids) >= $jobs / 2);
            [$end, $after] = $this->sampleWhen(fn(array $pids) => count($pids) >= $jobs * 0.9);
        } finally {
            array_walk($workers, fn(Subprocess $worker) => $worker->signal(15 /* SIGTERM */));
            array_walk($workers, fn(Subprocess $worker) => $worker->await());
        }
        $this->record("app_$name", ($after - $before) / ($end - $start));
    }

    /* Waits until the ledger meets the condition, for at most MAX_SECONDS. Returns the time and the number of finished jobs. */
    private function sampleWhen(callable $condition): array
    {
        $deadline = microtime(true) + self::MAX_SECONDS;
        do {
            usleep(50_000);
            [$now, $pids] = [microtime(true), $this->ledger()];
        } while ($now < $deadline && !$condition($pids));
        return [$now, count($pids)];
    }
}
