<?php

/* SPDX-License-Identifier: MIT
 *
 * Runs whole applications with network latency between the workers and the store, and measures their jobs per second.
 * Each job sleeps and then appends its process id to the ledger.
 */
abstract class ApplicationBenchmark extends Benchmark
{
    use LaravelApplication;

    protected const PROCESSES = 8;
    protected const JOB_MICROSECONDS = 5000;
    private const JOBS = 4000;
    private const ONE_WAY_MICROSECONDS = 500;
    private const MAX_SECONDS = 3;
    protected Proxy $proxy;

    abstract protected function measure(): void;

    public function run(): array
    {
        if (!($this->store instanceof Server)) {
            return [];
        }
        $this->install();
        $this->ledger = "$this->storage/ledger";
        $this->proxy = new Proxy($this->build, $this->store, self::ONE_WAY_MICROSECONDS);
        $this->measure();
        $this->proxy->close();
        return $this->results();
    }

    /* $command is queue:work or jobqueue:work. */
    protected function laravelRate(string $command, string ...$options): float
    {
        $connection = $command === 'queue:work' ? 'stock' : 'bridge';
        $this->configure($this->proxy);
        $this->pushInBulk(
            $connection,
            $this->scaled(self::JOBS),
            'new Fixtures\SleepingJob(' . self::JOB_MICROSECONDS . ')',
        );
        $worker = $this->artisan($connection, $command, $connection, ...$options);
        return $this->steadyRate(
            $connection === 'stock'
                ? array_fill(0, self::PROCESSES, $worker)
                : [[...$worker, '--processes=' . self::PROCESSES]],
        );
    }

    /* $transport is jobqueue, or Messenger's own redis or doctrine. */
    protected function symfonyRate(string $transport): float
    {
        $app = $this->execute([dirname(__DIR__, 3) . '/integrations/symfony/tests/install-app', $this->build]);
        $directory = "$this->build/bench/symfony";
        $this->execute(['rm', '-rf', $directory]); /* it holds the compiled container of an earlier run */
        mkdir($directory);
        $command = [
            "BENCH_APP=$app",
            "BENCH_DIRECTORY=$directory",
            "BENCH_TRANSPORT=$transport",
            ...$this->php(__DIR__ . '/applications/symfony_app.php', opcache: true),
        ];
        return $this->scriptRate($command, workers: $transport === 'jobqueue' ? 1 : self::PROCESSES);
    }

    /* Measures a script of applications/, with the processes divided among that many workers.
     * The command may begin with environment variables. */
    protected function scriptRate(array $command, int $workers = 1): float
    {
        $dsn = $this->fresh();
        $with = fn(string $dsn, mixed ...$arguments) => [
            'env',
            "BENCH_LEDGER=$this->ledger",
            "BENCH_DSN=$dsn",
            ...$command,
            ...array_map(strval(...), $arguments),
        ];
        $this->execute($with($dsn, 'push', $this->scaled(self::JOBS), self::JOB_MICROSECONDS));
        return $this->steadyRate(
            array_fill(0, $workers, $with($this->proxy->dsn($dsn), 'work', self::PROCESSES / $workers)),
        );
    }

    /* Starts the workers and returns their steady rate, which excludes their start and the end of the backlog. */
    private function steadyRate(array $commands): float
    {
        $this->store->vacuum(); /* gives the planner statistics, as in production */
        $jobs = $this->scaled(self::JOBS);
        $workers = array_map(fn(array $command) => new Subprocess($command, interactive: false), $commands);
        try {
            $this->awaitLedgerLines($jobs / 20, 60);
            [$start, $before] = $this->sampleWhen(
                fn(array $pids) => count(array_unique($pids)) >= self::PROCESSES || count($pids) >= $jobs / 2,
            );
            [$end, $after] = $this->sampleWhen(fn(array $pids) => count($pids) >= $jobs * 0.9);
        } finally {
            array_walk($workers, fn(Subprocess $worker) => $worker->signal(15 /* SIGTERM */));
            array_walk($workers, fn(Subprocess $worker) => $worker->await());
        }
        return ($after - $before) / ($end - $start);
    }

    /*
     * Waits until the ledger meets the condition, for at most MAX_SECONDS. Returns the time and the number of finished
     * jobs.
     */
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
