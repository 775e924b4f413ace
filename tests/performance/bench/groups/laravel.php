<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares jobqueue:work with queue:work and Laravel's own driver, on the same server and in the same skeleton
 * application.
 */
final class Laravel extends Benchmark
{
    use LaravelApplication;

    private const PROCESSES = 16;

    public function run(): array
    {
        $this->log('laravel');
        $this->install();
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->configure();
            $this->drain('stock', 'queue:work');
            $this->drain('bridge', 'jobqueue:work');
            $this->memory('stock', array_fill(0, self::PROCESSES, ['queue:work']));
            $this->memory('bridge', [['jobqueue:work', '--processes=' . self::PROCESSES]]);
            if ($this->store->name === 'redis') {
                $this->measureHolds();
            }
        }
        return $this->results();
    }

    /* Called by store_workloads.php. Measures the time of a dispatch in a web request. */
    public function dispatchUnderFpm(): array
    {
        $this->install();
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->configure();
            foreach (['stock', 'bridge'] as $connection) {
                $output = $this->execute([
                    'env',
                    "LARAVEL_STORAGE_PATH=$this->storage",
                    "BENCH_APP={$this->apps[$connection]}",
                    "BENCH_CONNECTION=$connection",
                    'TEST_PHP_EXECUTABLE=' . PHP_BINARY,
                    'JOBQUEUE_EXTENSION=' . ($connection === 'stock' ? '' : "$this->build/bench/lib/jobqueue.so"),
                    getenv('PYTHON') ?: 'python3',
                    dirname(__DIR__, 3) . '/applications/fpm/fpm.py',
                    dirname(__DIR__) . '/laravel_request.php',
                    (string) $this->scaled(200),
                ]);
                if (!preg_match('/^[\d.\n]+$/', $output)) {
                    throw new RuntimeException(
                        "a dispatch on the $connection connection failed: " . substr($output, 0, 1000),
                    );
                }
                $this->record("fpm_$connection", median(array_map(floatval(...), explode("\n", $output))));
            }
        }
        return $this->results();
    }

    /* Measures what it costs to hold the jobs of a transaction, and to release them. */
    private function measureHolds(): void
    {
        $bulk = '$queue->bulk(array_fill(0, 1000, new Fixtures\EmptyJob))';
        $single = 'DB::transaction(fn() => $queue->push(new Fixtures\EmptyJob))';
        $runs = [
            'plain_bulk' => ['bridge', $bulk, 1000],
            'held_bulk' => ['bridge', "DB::transaction(fn() => $bulk)", 1000],
            'stock_bulk' => ['stock', "DB::transaction(fn() => $bulk)", 1000],
            'held_single' => ['bridge', $single, 1],
            'stock_single' => ['stock', $single, 1],
        ];
        $jobs = $this->scaled(10_000);
        foreach ($runs as $name => [$connection, $code, $jobsPerCall]) {
            $this->configure();
            $cpu = $this->store->cpu();
            $nanoseconds = $this->evaluate(
                $connection,
                "\$queue = Queue::connection('$connection'); \$start = hrtime(true); " .
                    "for (\$i = 0; \$i < $jobs; \$i += $jobsPerCall) $code; echo hrtime(true) - \$start;",
            );
            $this->record("laravel_{$name}_server", (($this->store->cpu() - $cpu) * 1000) / $jobs);
            $this->record("laravel_{$name}_time", (int) $nanoseconds / 1e6 / $jobs);
        }
    }

    private function drain(string $connection, string $command): void
    {
        $jobs = $this->scaled(5_000);
        $this->pushInBulk($connection, $jobs, 'new Fixtures\EmptyJob');
        $this->store->vacuum(); /* gives the planner statistics, as in production */
        [$start, $cpu] = [hrtime(true), Proc::exitedCpu()];
        // queue:work sleeps before it stops at an empty queue, and in jobqueue:work --max-jobs only replaces a child.
        $limit = $command === 'queue:work' ? "--max-jobs=$jobs" : '--stop-when-empty';
        $this->execute($this->artisan($connection, $command, $connection, $limit, '--quiet'));
        $this->record("laravel_{$connection}_rate", $jobs / ((hrtime(true) - $start) / 1e9));
        $this->record("laravel_{$connection}_cpu", ((Proc::exitedCpu() - $cpu) * 1000) / $jobs);
        if ($this->evaluate($connection, "echo Queue::connection('$connection')->size();") !== '0') {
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
        $this->evaluate(
            $connection,
            "Queue::connection('$connection')->bulk(array_fill(0, " . self::PROCESSES . ', new Fixtures\GatedJob));',
        );
        $workers = [];
        try {
            foreach ($commands as $command) {
                $workers[] = new Subprocess(
                    $this->artisan($connection, ...[...$command, $connection]),
                    interactive: false,
                );
                $this->awaitLedgerLines(count($workers), 60);
            }
            $this->awaitLedgerLines(self::PROCESSES, 60);
            $this->record("laravel_{$connection}_memory", Proc::totalMemory($workers));
        } finally {
            touch("$this->storage/gate");
            array_walk($workers, fn(Subprocess $worker) => $worker->stop());
        }
    }
}
