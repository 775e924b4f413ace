<?php

/* SPDX-License-Identifier: MIT
 *
 * Measures limits, fairness and flows against plain jobs on the same store. To drain a queue is to
 * run all its jobs. The ledger is a file in which the workers record their measurements.
 */
final class Orchestration extends Benchmark
{
    private const LATENCY_SAMPLES = 41;

    public function run(): array
    {
        $this->drains();
        $this->otherTenantLatency('few_blocked_latency', 1_000);
        $this->otherTenantLatency('many_blocked_latency', $this->scaled(1_000_000));
        $this->chain();
        $this->batchMemory();
        return $this->results();
    }

    /* The rounds of one queue's coordinator run one after another, so the rates of these no-op jobs
     * are the most that a queue can reach with these features. */
    private function drains(): void
    {
        $this->log('drain of batch members and limited jobs');
        $count = $this->scaled(30_000);
        $fillers = [
            'unlimited_drain' => fn(string $dsn) => $this->call('push_backlog', $dsn, $count, '{}'),
            'batch_drain' => fn(string $dsn) => $this->call('push_batch', $dsn, $count),
            'limited_drain' => function (string $dsn) use ($count): void {
                $this->call('limit_group', $dsn, 'shop', '{"concurrency": 100000}');
                $this->call('push_backlog', $dsn, $count, '{"group": "shop"}');
            },
            'tag_limited_drain' => function (string $dsn) use ($count): void {
                $this->call('limit_tag', $dsn, 'api', '{"concurrency": 100000}');
                $this->call('push_backlog', $dsn, $count, '{"group": "shop", "tags": ["api"]}');
            },
        ];
        foreach ($this->repetitions(10) as $_) {
            foreach ($fillers as $name => $fill) {
                $fill($dsn = $this->fresh());
                $this->record($name, $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $count)[0]);
            }
        }
    }

    /* One tenant's rate limit keeps its backlog blocked while another tenant pushes single jobs. */
    private function otherTenantLatency(string $name, int $blocked): void
    {
        $this->log("latency behind $blocked blocked jobs");
        $dsn = $this->fresh();
        $this->call('limit_group', $dsn, 'large', '{"rate": 20}');
        $this->call('push_backlog', $dsn, $blocked, '{"group": "large"}');
        $this->record($name, $this->medianLatency($dsn, 'small'));
    }

    /* Returns the milliseconds from a push to the start of its job in an otherwise idle worker. */
    private function medianLatency(string $dsn, string $group): float
    {
        $worker = $this->start('serve', $dsn, $this->ledger);
        $this->call('await_workers', $dsn, 1);
        $this->call('push_paced', $dsn, self::LATENCY_SAMPLES, /* pause in ms */ 50, $group);
        usleep(1_000_000);
        $worker->stop();
        if (count($this->ledger()) !== self::LATENCY_SAMPLES) {
            throw new RuntimeException(count($this->ledger()) . ' of ' . self::LATENCY_SAMPLES . ' jobs were run');
        }
        return median($this->ledger()) / 1e6;
    }

    private function chain(): void
    {
        $this->log('the links of a chain');
        $this->record('plain_latency', $this->medianLatency($this->fresh(), ''));
        $count = $this->scaled(500);
        $this->call('push_chain', $dsn = $this->fresh(), $count);
        $this->record('chain_link', 1000 / $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $count)[0]);
    }

    private function batchMemory(): void
    {
        $this->log('memory to create a batch');
        $this->record('small_batch_memory', $this->call('push_batch', $this->fresh(), 10_000)['peak_kb'] / 1024);
        $this->record(
            'large_batch_memory',
            $this->call('push_batch', $this->fresh(), $this->scaled(1_000_000))['peak_kb'] / 1024,
        );
    }
}
