<?php

/* SPDX-License-Identifier: MIT
 *
 * Measures durable steps, signals and child jobs. steps_subprocess.php has the workers.
 * The ledger is a file in which the workers record their measurements.
 */
final class Steps extends Benchmark
{
    private const CONCURRENCY = 8;
    private const STEPS_PER_JOB = 10;

    public function run(): array
    {
        foreach (['costPerStep', 'stepRate', 'signalLatency', 'waitingJobs', 'children'] as $workload) {
            $this->log("steps: $workload");
            $this->$workload();
        }
        return $this->results();
    }

    /* The difference between a long job and a short one excludes the costs of the worker and the job. */
    private function costPerStep(): void
    {
        $steps = 500;
        [$short, $long] = [$this->countCosts('run_steps', 1), $this->countCosts('run_steps', 1 + $steps)];
        foreach (array_intersect_key($long, ['trips' => 1, 'syncs' => 1]) as $name => $count) {
            $this->record("step_$name", ($count - $short[$name]) / $steps);
        }
    }

    private function children(): void
    {
        foreach ([30, 300] as $count) {
            $costs = $this->countCosts('run_children', $count);
            $this->record("calls_for_$count", $costs['trips'] ?? $costs['transactions']);
        }
    }

    /* Runs a worker for one job under strace, and returns the counts that apply to this store. */
    private function countCosts(string $function, int $size): array
    {
        $this->call('push_backlog', $dsn = $this->fresh(), 1, '{}');
        if ($this->store->name === 'sqlite') {
            $connection = $this->startInteractive('keep_open', $dsn);
            $before = $this->store->transactions($dsn);
            $this->traced($function, $dsn, $size, $this->ledger);
            $costs = [
                'syncs' => $this->syncs($this->trace),
                'transactions' => $this->store->transactions($dsn) - $before,
            ];
            $connection->closeInput();
        } else {
            $server = $this->trace("$this->trace.store", $this->store->pids(), ['-e', 'trace=fsync,fdatasync']);
            $this->traced($function, $dsn, $size, $this->ledger);
            $server->signal(2 /* SIGINT */);
            $server->await();
            $costs = ['trips' => $this->calls()['trips']];
            $costs += $this->store->name === 'redis' ? [] : ['syncs' => $this->syncs("$this->trace.store")];
        }
        $this->awaitLedgerLines(1, 0); /* the job has run to its end */
        return $costs;
    }

    private function stepRate(): void
    {
        $jobs = $this->scaled(800);
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->call('push_backlog', $dsn = $this->fresh(), $jobs, '{}');
            $this->call('run_steps', $dsn, self::STEPS_PER_JOB, $this->ledger, self::CONCURRENCY);
            $this->record('step_rate', $this->stepsPerSecond($jobs, self::STEPS_PER_JOB));
        }
    }

    private function signalLatency(): void
    {
        $samples = $this->quick ? 5 : 41;
        foreach (['start_latency' => 'push_paced', 'signal_latency' => 'signal_paced'] as $name => $producer) {
            $this->call('await_workers', $dsn = $this->fresh(), 0); /* creates the schema */
            $worker = $this->start('log_latencies', $dsn, $this->ledger);
            try {
                $this->call('await_workers', $dsn, 1);
                $this->call($producer, $dsn, $samples, /* pause in ms */ 50);
                $this->awaitLedgerLines($samples, 30);
            } finally {
                $worker->stop();
            }
            $this->record($name, median($this->ledger()) / 1e6);
        }
    }

    /*
     * Suspending a million jobs takes many minutes on the SQL stores, so JOBQUEUE_BENCH_WAITING can set another number.
     */
    private function waitingJobs(): void
    {
        $waiting = (int) getenv('JOBQUEUE_BENCH_WAITING') ?: ($this->quick ? 1_000 : 1_000_000);
        $this->call('push_backlog', $crowded = $this->fresh('waiting'), $waiting, '{}');
        $this->call('suspend_all', $crowded, $waiting);
        $this->store->vacuum();
        $count = $this->scaled(20_000);
        foreach ($this->repetitions(10) as $_) {
            foreach (['none_waiting_drain' => $this->fresh(), 'waiting_drain' => $crowded] as $name => $dsn) {
                $this->call('push_backlog', $dsn, $count, '{}');
                $this->record($name, $this->timeDrain($dsn, processes: 1, maxJobs: $count, minExpected: $count)[0]);
            }
        }
        $this->store->drop('waiting');
    }
}
