<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: workload.php DSN MARGIN PUSHES BULK_PUSHES SINGLE_JOBS BATCHED_JOBS LIMITED_JOBS MAPS LINKS CALLS
 * Runs the workloads of run.py. sys_getloadavg() starts or ends a measurement (see preload.c).
 */
use JobQueue\{Job, Queue, Worker};

const PAYLOAD = ['id' => 1, 'email' => 'user@example.com', 'n' => 3.14];

function drain(Queue $queue, int $jobs, int $margin, int $prefetch): void
{
    $worker = new Worker(
        $queue,
        processes: 1,
        output: 'quiet',
        prefetch: $prefetch,
        lease: 3600,
        memory: 4096,
        maxJobs: $jobs + 2 * $margin,
    );
    $worker->handle('noop', function (Job $job, mixed $payload) use ($jobs, $margin): void {
        static $count = 0;
        if (++$count === $margin || $count === $margin + $jobs) {
            sys_getloadavg();
        }
    });
    if ($worker->run(['default']) !== 0) {
        exit(1);
    }
}

/* Measures from the second link of a chain, and from the second call() of a job. No other job is in their queue. */
function run_flows(Queue $queue, int $links, int $calls): void
{
    $queue->chain(array_map(fn(int $i) => ['link', $i, 'queue' => 'flows'], range(-1, $links)));
    $worker = new Worker($queue, processes: 1, output: 'quiet', lease: 3600, memory: 4096);
    $worker->handle('link', function (Job $job, int $i) use ($queue, $links): void {
        if ($i === 0 || $i === $links) {
            sys_getloadavg();
        }
        if ($i === $links) {
            $queue->push('parent', queue: 'flows');
        }
    });
    $worker->handle('parent', function (Job $job) use ($worker, $calls): void {
        static $runs = 0; /* one more than the calls that have ended */
        if (++$runs === 2 || $runs === 2 + $calls) {
            sys_getloadavg();
        }
        for ($i = 0; $i <= $calls; $i++) {
            $job->call("child $i", 'child');
        }
        $worker->stop();
    });
    $worker->handle('child', fn() => null);
    if ($worker->run(['flows']) !== 0) {
        exit(1);
    }
}

[$margin, $pushes, $bulkPushes, $singleJobs, $batchedJobs, $limitedJobs, $maps, $links, $calls] = array_map(
    intval(...),
    array_slice($argv, 2),
);
$queue = new Queue($argv[1]);
$queue->pushMany(array_fill(0, 4 * $margin, ['noop', PAYLOAD]));
for ($i = -$margin; $i < $pushes; $i++) {
    if ($i === 0) {
        sys_getloadavg();
    }
    $queue->push('noop', PAYLOAD);
}
sys_getloadavg();

$jobs = array_fill(0, $bulkPushes, ['noop', PAYLOAD]);
sys_getloadavg();
$queue->pushMany($jobs);
sys_getloadavg();

drain($queue, $singleJobs, margin: 20, prefetch: 0);
drain($queue, $batchedJobs, $margin, prefetch: 100);

$queue->limit('default', name: 'noop', concurrency: 1);
drain($queue, $limitedJobs, margin: 10, prefetch: 0);

$map = array_flip(array_map(fn(int $i) => "sku-$i", range(0, 4999)));
for ($i = -1; $i < $maps; $i++) {
    if ($i === 0) {
        sys_getloadavg();
    }
    $queue->push('noop', $map);
}
sys_getloadavg();

run_flows($queue, $links, $calls);
