<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares what a job costs with 1,000 mostly idle queues and with ten. doc/internals/performance.md has the method.
 */
final class Queues extends Benchmark
{
    private const BACKLOG_SECONDS = 3;
    private const TRICKLE_INTERVAL_MS = 40;
    private ?Proxy $proxy;

    public function run(): array
    {
        $this->proxy = $this->store instanceof Server ? new Proxy($this->build, $this->store, 0) : null;
        foreach ([10, 1000] as $queues) {
            $this->log("queues: $queues");
            $this->measureBacklog('backlog', $queues, $this->scaled(60_000), []);
            $this->measureBacklog('single', $queues, $this->scaled(3_000), ['prefetch' => 0]);
            $this->measureTrickle($queues);
        }
        $this->proxy?->close();
        return $this->results();
    }

    private function measureBacklog(string $name, int $queues, int $jobs, array $options): void
    {
        $jobsPerLine = intdiv($jobs, 300); /* of the ledger */
        $this->call('push_to_each_queue', $dsn = $this->fresh(), $queues);
        $this->call('push_backlog', $dsn, $jobs, '{}');
        $worker = $this->startWorker($dsn, $queues, $jobsPerLine, $options);
        $this->measure("{$name}_$queues", $worker, $jobsPerLine, function () use ($jobs, $jobsPerLine): void {
            $end = microtime(true) + self::BACKLOG_SECONDS;
            while (count($this->ledger()) * $jobsPerLine < $jobs && microtime(true) < $end) {
                usleep(20_000);
            }
        });
    }

    private function measureTrickle(int $queues): void
    {
        $this->call('push_to_each_queue', $dsn = $this->fresh(), $queues);
        $worker = $this->startWorker($dsn, $queues, 1);
        $this->measure("trickle_$queues", $worker, 1, function () use ($dsn, $queues): void {
            $this->call('push_to_random_queues', $dsn, $queues, $jobs = $this->scaled(300), self::TRICKLE_INTERVAL_MS);
            $this->awaitLedgerLines(1 + $jobs, 120);
        });
    }

    /* A queue that has had jobs can cost more than a new one, so another worker first runs a job of each. */
    private function startWorker(string $dsn, int $queues, int $jobsPerLine, array $options = []): Subprocess
    {
        $oneOfEach = json_encode(['maxJobs' => $queues - 1, 'prefetch' => 200]);
        $this->call('serve_queues', $dsn, $queues, '/dev/null', 1, $oneOfEach);
        $address = $this->proxy?->dsn($dsn) ?? $dsn;
        $worker = $this->start('serve_queues', $address, $queues, $this->ledger, $jobsPerLine, json_encode($options));
        $this->awaitLedgerLines(1, 120);
        return $worker;
    }

    private function measure(string $name, Subprocess $worker, int $jobsPerLine, callable $work): void
    {
        try {
            [$before, $lines] = [$this->totals($worker), count($this->ledger())];
            $work();
            $jobs = max(1, count($this->ledger()) - $lines) * $jobsPerLine;
            foreach ($this->totals($worker) as $count => $total) {
                $this->record("{$name}_$count", (($total - $before[$count]) * 1000) / $jobs);
            }
        } finally {
            $worker->stop();
        }
    }

    private function totals(Subprocess $worker): array
    {
        $totals = ['worker' => Proc::treeCpu($worker->pid) * 1000];
        if ($this->proxy) {
            $totals += ['server' => $this->store->cpu() * 1000, 'trips' => $this->proxy->roundTrips()];
        }
        return $totals;
    }
}
