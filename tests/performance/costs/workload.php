<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: workload.php DSN MARGIN PUSHES BULK_PUSHES SINGLE_JOBS BATCHED_JOBS LIMITED_JOBS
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

[$margin, $pushes, $bulkPushes, $singleJobs, $batchedJobs, $limitedJobs] = array_map(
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
