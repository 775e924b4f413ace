<?php

/* SPDX-License-Identifier: MIT
 *
 * Store workloads: planner statistics, old data, many workers and web requests.
 */
final class StoreWorkloads extends Benchmark
{
    public function run(): array
    {
        $workloads = match ($this->store->name) {
            'postgres' => ['analyzedDrain', 'webDispatch', 'idleWorkers'],
            'redis', 'mariadb' => ['idleWorkers'],
            'sqlite' => [],
        };
        foreach ([...$workloads, 'agedStore'] as $workload) {
            $this->log("stores: $workload");
            $this->$workload();
        }
        return $this->results();
    }

    /* PostgreSQL: the time to run all jobs (drain) with and without planner statistics. */
    private function analyzedDrain(): void
    {
        $jobs = $this->scaled(200_000);
        /* Autovacuum would also analyze the tables of the run that must have no statistics. */
        $this->store->setAutovacuum(false);
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->record(
                'unanalyzed_drain',
                $this->timeDrain($this->backlog($jobs), processes: 1, maxJobs: 0, minExpected: $jobs)[0],
            );
            $dsn = $this->backlog($jobs);
            $this->store->analyze();
            [$rate] = $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $jobs);
            $this->record('analyzed_drain', $rate);
        }
        $this->store->setAutovacuum(true);
    }

    private function webDispatch(): void
    {
        foreach ((new Laravel($this->build, $this->store, $this->quick))->dispatchUnderFpm() as $name => $values) {
            foreach ($values as $value) {
                $this->record($name, $value);
            }
        }
    }

    /* Counts the store commands per job with one mostly idle worker and with 30. */
    private function idleWorkers(): void
    {
        $jobs = $this->scaled(60);
        $this->store->trackCommands(true);
        foreach ([1, 30] as $count) {
            $dsn = $this->fresh();
            $this->call('await_workers', $dsn, 0); /* creates the schema */
            $workers = array_map(fn() => $this->start('log_starts', $dsn, $this->ledger, 5_000), range(1, $count));
            try {
                $this->call('await_workers', $dsn, $count);
                /* Wait until the workers have finished their start-up maintenance and poll at their
                 * idle rate, so that start-up commands are not counted. */
                sleep(3);
                $before = $this->store->commands();
                $this->call('push_paced', $dsn, $jobs, 100);
                $this->awaitLedgerLines($jobs, 60);
                $this->record("commands_with_$count", ($this->store->commands() - $before) / $jobs);
            } finally {
                array_walk($workers, fn(Subprocess $worker) => $worker->stop());
            }
        }
        $this->store->trackCommands(false);
    }

    /* Compares a small store with one that holds a million old jobs; see aged.php. */
    private function agedStore(): void
    {
        $times = $this->call('compare_aged', $this->fresh('small'), $this->fresh('aged'), $this->scaled(1_000_000));
        foreach ($times as $name => $milliseconds) {
            $this->record($name, median($milliseconds));
        }
        $this->store->drop('small');
        $this->store->drop('aged');
    }
}
