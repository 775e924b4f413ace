<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares jobqueue:work with queue:work and Laravel's own driver, on the same server and in the same skeleton application.
 * doc/internals/performance.md describes the rows.
 *
 * The queue connection "stock" uses Laravel's driver, and "bridge" uses jobqueue's Laravel
 * integration.
 */
final class Laravel extends Benchmark
{
    private const PROCESSES = 16;
    private string $app;
    private string $storage;

    public function run(): array
    {
        $this->log('laravel');
        $this->install();
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->configure();
            $this->drain('stock', 'queue:work');
            $this->drain('bridge', 'jobqueue:work');
        }
        $this->memory('stock', array_fill(0, self::PROCESSES, ['queue:work']));
        $this->memory('bridge', [['jobqueue:work', '--processes=' . self::PROCESSES]]);
        return $this->results();
    }

    /* Called by store_workloads.php. Measures the time of a dispatch in a web request. */
    public function dispatchUnderFpm(): array
    {
        $this->install();
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->configure();
            foreach (['stock', 'bridge'] as $connection) {
                $output = $this->execute(['env', "LARAVEL_STORAGE_PATH=$this->storage", "BENCH_APP=$this->app",
                    "BENCH_CONNECTION=$connection", 'TEST_PHP_EXECUTABLE=' . PHP_BINARY, "JOBQUEUE_EXTENSION=$this->build/bench/lib/jobqueue.so",
                    getenv('PYTHON') ?: 'python3', dirname(__DIR__) . '/fpm/fpm.py', __DIR__ . '/laravel_request.php', (string) $this->scaled(200)]);
                if (!preg_match('/^[\d.\n]+$/', $output)) {
                    throw new RuntimeException("a dispatch on the $connection connection failed: " . substr($output, 0, 1000));
                }
                $this->record("fpm_$connection", median(array_map(floatval(...), explode("\n", $output))));
            }
        }
        return $this->results();
    }

    private function install(): void
    {
        $this->app = $this->execute([dirname(__DIR__, 2) . '/integrations/laravel/tests/install-app', $this->build]);
        $this->storage = "$this->build/bench/laravel";
        @mkdir("$this->storage/logs", recursive: true);
        copy("$this->app/database/database.sqlite", "$this->storage/app.db");
    }

    /* Creates the empty queue connections "stock" and "bridge". Laravel's cache uses the measured store, too. */
    private function configure(): void
    {
        $dsn = $this->fresh('stock');
        $driver = $this->store->name === 'redis' ? 'redis' : 'database';
        if ($this->store->name === 'sqlite') {
            touch($file = substr($dsn, strlen('sqlite:')));
        }
        $config = match ($this->store->name) {
            'redis' => ['database.redis.default.url' => $dsn, 'database.redis.cache.url' => $dsn],
            'sqlite' => ['database.default' => 'bench', 'database.connections.bench' => ['driver' => 'sqlite', 'database' => $file,
                'journal_mode' => 'wal', 'synchronous' => 'full']],
            default => ['database.default' => 'bench', 'database.connections.bench' => ['url' => strtok($dsn, '?')]],
        };
        file_put_contents("$this->storage/config.json", json_encode($config + [
            'cache.default' => $driver,
            'queue.connections.stock' => ['driver' => $driver, 'table' => 'jobs', 'queue' => 'default'],
            'queue.connections.bridge' => ['driver' => 'jobqueue', 'dsn' => $this->fresh()],
        ]));
        $this->execute($this->artisan('migrate:fresh'));
    }

    private function drain(string $connection, string $command): void
    {
        $jobs = $this->scaled(5_000);
        $this->evaluate("for (\$i = 0; \$i < $jobs; \$i += 100)
            Queue::connection('$connection')->bulk(array_fill(0, 100, new Fixtures\\EmptyJob));");
        [$start, $cpu] = [hrtime(true), Proc::exitedCpu()];
        // queue:work sleeps before it stops at an empty queue, and in jobqueue:work --max-jobs only replaces a child.
        $limit = $command === 'queue:work' ? "--max-jobs=$jobs" : '--stop-when-empty';
        $this->execute($this->artisan($command, $connection, $limit, '--quiet'));
        $this->record("laravel_{$connection}_rate", $jobs / ((hrtime(true) - $start) / 1e9));
        $this->record("laravel_{$connection}_cpu", (Proc::exitedCpu() - $cpu) * 1000 / $jobs);
        if ($this->evaluate("echo Queue::connection('$connection')->size();") !== '0') {
            throw new RuntimeException("$command left jobs in the queue");
        }
    }

    /* Measures memory while every process is running a job. The workers start one by one, because
     * Laravel's own workers would otherwise compete for SQLite's lock. */
    private function memory(string $connection, array $commands): void
    {
        /* Each job writes a line to the file "ledger" and then waits until the file "gate"
         * exists. */
        @unlink($this->ledger = "$this->storage/ledger");
        @unlink("$this->storage/gate");
        $this->evaluate("Queue::connection('$connection')->bulk(array_fill(0, " . self::PROCESSES . ", job('a', fn () => wait_for_gate())));");
        $workers = [];
        try {
            foreach ($commands as $command) {
                $workers[] = new Subprocess($this->artisan(...[...$command, $connection]), interactive: false);
                $this->awaitLedgerLines(count($workers), 60);
            }
            $this->awaitLedgerLines(self::PROCESSES, 60);
            $pids = array_merge(...array_map(fn(Subprocess $worker) => $worker->pids(), $workers));
            $this->record("laravel_{$connection}_memory", array_sum(array_map(fn(int $pid) => Proc::memory($pid)['proportional'], $pids)));
        } finally {
            touch("$this->storage/gate");
            array_walk($workers, fn(Subprocess $worker) => $worker->stop());
        }
    }

    private function artisan(string ...$arguments): array
    {
        return ['env', "LARAVEL_STORAGE_PATH=$this->storage", "DB_DATABASE=$this->storage/app.db",
            PHP_BINARY, "-dextension=$this->build/bench/lib/jobqueue.so", "$this->app/artisan", ...$arguments];
    }

    private function evaluate(string $code): string
    {
        file_put_contents("$this->storage/script.php", "<?php $code");
        return $this->execute($this->artisan('script', "$this->storage/script.php"));
    }
}
