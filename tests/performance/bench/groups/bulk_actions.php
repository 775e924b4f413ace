<?php

/* SPDX-License-Identifier: MIT
 *
 * Measures actions on the jobs that match a filter, against running as many empty jobs. Every second job of the queue
 * matches. CPU times include the server's.
 */
final class BulkActions extends Benchmark
{
    public function run(): array
    {
        $jobs = $this->scaled(100_000);
        $dsn = $this->backlog($jobs);
        $this->measure('drain', fn() => $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $jobs));
        foreach (['ready', 'dead'] as $state) {
            $this->call('push_alternating_tags', $dsn = $this->fresh(), 2 * $jobs);
            if ($state === 'dead') {
                $this->timeWorker($dsn, 'fail', ['bench']);
            }
            $this->measure("delete_$state", fn() => $this->apply($dsn, 'delete', $state, $jobs));
        }
        $this->call('push_alternating_tags', $dsn = $this->fresh(), 2 * ($jobs = $this->scaled(20_000)));
        $this->measure('cancel', fn() => $this->apply($dsn, 'cancel', 'ready', $jobs));
        return $this->results();
    }

    private function measure(string $name, callable $work): void
    {
        $this->log("bulk: $name");
        [$start, $cpu] = [hrtime(true), Proc::exitedCpu() + $this->store->cpu()];
        $work();
        $this->record("bulk_$name", (hrtime(true) - $start) / 1e9);
        $this->record("bulk_{$name}_cpu", Proc::exitedCpu() + $this->store->cpu() - $cpu);
    }

    private function apply(string $dsn, string $command, string $state, int $expected): void
    {
        $options = ["--dsn=$dsn", "--state=$state", '--tag=even', '--force', '--json'];
        $output = $this->execute(["$this->build/jobqueue", $command, ...$options]);
        if (!in_array($expected, json_decode($output, true), true)) {
            throw new RuntimeException("$command did not affect $expected jobs: $output");
        }
    }
}
