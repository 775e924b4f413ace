<?php

/* SPDX-License-Identifier: MIT
 *
 * The workloads of everyday.php that need no framework, which subprocess.php calls.
 */
use JobQueue\{Job, Queue, Worker};

/* Returns the milliseconds of CPU time for encoding a map as JSON, and for pushing it to a store in memory. */
function time_encoding(string $keys): array
{
    $map = array_flip(array_map(fn(int $i) => 'sku-' . ($i * 7919) % 100_003, range(0, (int) $keys - 1)));
    $cpu = function (): float {
        $r = getrusage();
        $seconds = $r['ru_utime.tv_sec'] + $r['ru_stime.tv_sec'];
        return $seconds * 1e3 + ($r['ru_utime.tv_usec'] + $r['ru_stime.tv_usec']) / 1e3;
    };
    $queue = new Queue('memory:');
    $times = [];
    foreach (['stock' => json_encode(...), 'jobqueue' => fn($map) => $queue->push('noop', $map)] as $side => $encode) {
        $start = $cpu();
        for ($i = 0; $i < 100; $i++) {
            $encode($map);
        }
        $times[$side] = ($cpu() - $start) / 100;
    }
    return $times;
}

/* Runs a chain of $count links ("link"), or a job that calls $count children one after another ("call"). */
function run_alone(string $dsn, string $kind, string $count): array
{
    $queue = new Queue($dsn);
    $worker = new Worker($queue, processes: 1, output: 'quiet');
    $worker->handle('noop', fn() => null);
    $worker->handle('last', fn() => $worker->stop());
    $worker->handle('parent', function (Job $job) use ($worker, $count): void {
        for ($i = 0; $i < $count; $i++) {
            $job->call("child $i", 'noop');
        }
        $worker->stop();
    });
    match ($kind) {
        'link' => $queue->chain([...jobs((int) $count - 1), ['last', null, 'queue' => QUEUE]]),
        'call' => $queue->push('parent', queue: QUEUE),
    };
    return ['code' => $worker->run([QUEUE])];
}
