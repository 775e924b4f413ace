<?php

/* SPDX-License-Identifier: MIT
 *
 * Measures optional features against plain jobs on the same store.
 */
final class Features extends Benchmark
{
    /* name => [jobs, handler in python_subprocess.py, push options, worker options, queues of the worker] */
    private const WORKLOADS = [
        'plain' => [40_000, 'noop', [], [], 1],
        'tracked' => [20_000, 'return_payload', ['track' => true], [], 1],
        'kept' => [20_000, 'return_payload', [], ['keep_done' => 3600], 1],
        'idempotent' => [20_000, 'noop', ['idempotent' => true], [], 1],
        'retried' => [10_000, 'fail_once', [], ['backoff' => 0], 1],
        'dead' => [10_000, 'fail', [], [], 1],
        'many_queues' => [40_000, 'noop', [], [], 60],
    ];
    private const MAX_SECONDS = 1.5;

    public function run(): array
    {
        for ($i = 1; $i <= ($this->quick ? 1 : 3); $i++) {
            $this->log("features: repetition $i");
            foreach (self::WORKLOADS as $name => $workload) {
                $this->measure($name, ...$workload);
            }
        }
        $this->rateLimit();
        return $this->results();
    }

    private function measure(
        string $name,
        int $jobs,
        string $handler,
        array $pushOptions,
        array $workerOptions,
        int $queueCount,
    ): void {
        $jobs = $this->scaled($this->store->name === 'redis' ? 2 * $jobs : $jobs);
        $queues = array_map(fn(int $i) => "queue$i", range(1, $queueCount));
        $dsn = $this->fresh();
        $this->record("feature_{$name}_push", $jobs / $this->timePush($dsn, $jobs, [end($queues)], $pushOptions));
        $run = $this->timeWorker($dsn, $handler, $queues, $workerOptions + ['max_time' => self::MAX_SECONDS]);
        $attemptsPerJob = $handler === 'fail_once' ? 2 : 1;
        if ($run['seconds'] < self::MAX_SECONDS && $run['attempts'] !== $jobs * $attemptsPerJob) {
            throw new RuntimeException("$name: the worker stopped after $run[attempts] attempts of $jobs jobs");
        }
        $this->record("feature_$name", $run['attempts'] / $attemptsPerJob / $run['seconds']);
    }

    private function rateLimit(): void
    {
        $this->log('features: a rate-limited backlog');
        [$rate, $seconds] = [200, $this->quick ? 3 : 5];
        $dsn = $this->fresh();
        $this->call('limit_group', $dsn, 'shop', json_encode(['rate' => $rate]));
        $this->call('push_backlog', $dsn, $rate * $seconds, '{"group": "shop"}');
        $worker = $this->start('log_starts', $dsn, $this->ledger, 0);
        $this->awaitLedgerLines($rate * $seconds, 10 * $seconds);
        $worker->stop();
        $starts = array_map(fn($line) => (int) explode(' ', $line)[1], $this->ledger());
        /* The first $rate jobs start at once, so the measurement begins after them. */
        $this->record('rate_share', (($seconds - 1) * 1e9) / (end($starts) - $starts[$rate - 1]));
    }
}
