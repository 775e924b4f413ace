<?php

/* SPDX-License-Identifier: MIT
 *
 * Measures how much groups and limits slow down a backlog of 5 ms jobs in eight processes, with the store 1 ms away.
 * No limit is low enough to hold a job back, so any loss is overhead.
 */
final class Limits extends Benchmark
{
    private const PROCESSES = 8;
    private const JOB_MICROSECONDS = 5000;
    private const ONE_WAY_MICROSECONDS = 500;
    /* name => [push options, limit on the job's name] */
    private const WORKLOADS = [
        'plain' => [[], null],
        'grouped' => [['group' => 'shop'], null],
        'rate' => [[], ['rate' => 100_000]],
        'concurrency' => [[], ['concurrency' => self::PROCESSES]],
    ];

    public function run(): array
    {
        if (!($this->store instanceof Server)) {
            return [];
        }
        $proxy = new Proxy($this->build, $this->store, self::ONE_WAY_MICROSECONDS);
        for ($i = 1; $i <= ($this->quick ? 1 : 3); $i++) {
            $this->log("limits: repetition $i");
            foreach (self::WORKLOADS as $name => $workload) {
                $this->measure($proxy, $name, ...$workload);
            }
        }
        $proxy->close();
        return $this->results();
    }

    private function measure(Proxy $proxy, string $name, array $pushOptions, ?array $limit): void
    {
        $jobs = $this->quick ? 500 : 2000;
        $dsn = $this->fresh();
        if ($limit) {
            $this->call('limit_name', $dsn, json_encode($limit));
        }
        $this->call('push_backlog', $dsn, $jobs, json_encode($pushOptions));
        $this->store->vacuum(); /* gives the planner statistics, as in production */
        $trips = $proxy->roundTrips();
        $worker = $this->start('log_starts', $proxy->dsn($dsn), $this->ledger, self::JOB_MICROSECONDS, self::PROCESSES);
        try {
            $this->awaitLedgerLines($jobs, 120);
            $this->record("limits_{$name}_trips", ($proxy->roundTrips() - $trips) / $jobs);
        } finally {
            $worker->stop();
        }
        /* The first tenth includes the start of the processes. */
        $starts = array_map(fn($line) => (int) explode(' ', $line)[1], array_slice($this->ledger(), $jobs / 10));
        $this->record("limits_$name", ((count($starts) - 1) * 1e9) / (max($starts) - min($starts)));
    }
}
