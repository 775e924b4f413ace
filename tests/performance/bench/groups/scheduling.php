<?php

/* SPDX-License-Identifier: MIT
 *
 * Scheduling workloads: jobs whose duration or size varies.
 *
 * A workload is a list of phases in push order. A phase is [number of jobs, duration in seconds, payload bytes].
 *
 * The ledger is a file in which the workers record their measurements.
 */
final class Scheduling extends Benchmark
{
    public function run(): array
    {
        foreach (['uniform', 'mixed', 'shortThenLong', 'urgent', 'smallThenLarge', 'finalAttempts'] as $workload) {
            $this->log("scheduling: $workload");
            for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
                $this->$workload();
            }
        }
        return $this->results();
    }

    private function uniform(): void
    {
        $run = $this->runWorkload([[$this->scaled(20_000), 0.01, 0]], workers: 1, processes: 64);
        $this->record('schedule_uniform', $run['efficiency']);
    }

    private function mixed(): void
    {
        mt_srand(1);
        $phases = [];
        for ($left = $this->scaled(12_000), $fast = 0; $left > 0; $left--) {
            if (mt_rand(1, 100) > 2) {
                $fast++;
                continue;
            }
            array_push($phases, [$fast, 0.002, 0], [1, 0.5, 0]);
            $fast = 0;
        }
        $run = $this->comparePrefetch('mixed', [...$phases, [$fast, 0.002, 0]], workers: 4, processes: 8);
        $this->record('schedule_mixed', $run['efficiency']);
    }

    private function shortThenLong(): void
    {
        $run = $this->runWorkload([[$this->scaled(3_000), 0, 0], [$this->scaled(48), 1, 0]], workers: 4, processes: 4);
        $this->record('schedule_short_then_long', $run['efficiency']);
    }

    /* The urgent job is pushed as soon as the first slow job starts. This is the worst case: after
     * the trivial jobs, the worker has prefetched the most jobs that could delay the urgent one. */
    private function urgent(): void
    {
        $dsn = $this->fresh();
        $this->call('push_phases', $dsn, json_encode([[$this->scaled(3_000), 0, 0], [$this->scaled(200), 0.2, 0]]));
        $this->call('await_urgent', $dsn, $this->ledger);
        $this->record('urgent_latency', $this->ledger()[0] / 1e6);
    }

    private function smallThenLarge(): void
    {
        $phases = [[$this->scaled(3_000), 0, 0], [$this->scaled(400), 0.002, 500_000]];
        $this->comparePrefetch('large', $phases, workers: 1, processes: 4);
    }

    private function finalAttempts(): void
    {
        $jobs = $this->scaled(10_000);
        foreach (['final_attempts' => 1, 'final_attempts8' => 8] as $name => $processes) {
            $this->record($name, $jobs / $this->runWorkload([[$jobs, 0, 0]], 1, $processes, ['tries' => 1])['seconds']);
        }
    }

    /* Records time and memory without prefetch and with the default. Returns the run with the default. */
    private function comparePrefetch(string $name, array $phases, int $workers, int $processes): array
    {
        foreach (["no_prefetch_$name" => ['prefetch' => 0], $name => []] as $prefix => $options) {
            $run = $this->runWorkload($phases, $workers, $processes, $options);
            $this->record("{$prefix}_time", $run['seconds']);
            $this->record("{$prefix}_memory", $run['megabytes']);
        }
        return $run;
    }

    /**
     * Pushes the workload to an empty store and drains it.
     *
     * @return array{seconds: float, efficiency: float, megabytes: float} the time from the first worker's start to the
     *     last worker's exit, the ideal time divided by that time, and the peak resident memory of the largest process
     */
    private function runWorkload(array $phases, int $workers, int $processes, array $options = []): array
    {
        $dsn = $this->fresh();
        $pushed = $this->call('push_phases', $dsn, json_encode($phases))['pushed'];
        $running = [];
        for ($i = 0; $i < $workers; $i++) {
            $running[] = $this->start('drain_phases', $dsn, $processes, json_encode($options), $this->ledger);
        }
        foreach ($running as $worker) {
            $worker->await();
        }

        $reports = array_map(fn($line) => json_decode($line, true), $this->ledger());
        $ran = array_sum(array_column($reports, 'jobs'));
        if (count($reports) !== $workers || $ran !== $pushed) {
            throw new RuntimeException(count($reports) . " of $workers workers finished and ran $ran of $pushed jobs");
        }
        $seconds = (max(array_column($reports, 'end')) - min(array_column($reports, 'start'))) / 1e9;
        $ideal = array_sum(array_map(fn($phase) => $phase[0] * $phase[1], $phases)) / ($workers * $processes);
        return [
            'seconds' => $seconds,
            'efficiency' => $ideal / $seconds,
            'megabytes' => max(array_column($reports, 'peak_kb')) / 1024,
        ];
    }
}
