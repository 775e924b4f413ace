<?php

/* SPDX-License-Identifier: MIT
 *
 * The soak's PHP worker. Usage: worker.php DSN DIRECTORY work NAME PROCESSES QUEUES
 * Its options, handlers and ledger entries are the same as those of workload.py.
 */
use JobQueue\{Job, JobInfo, Queue, Worker};

[, $dsn, $directory, , $name, $processes, $queues] = $argv;

function record(string $ledger, string $event, array $fields): void
{
    $entry = ['event' => $event, 'time' => hrtime(true) / 1e9] + $fields;
    file_put_contents("{$GLOBALS['directory']}/$ledger/ledger", json_encode($entry) . "\n", FILE_APPEND);
}

function attempt(Job $job): array
{
    return ['id' => $job->id, 'fence' => $job->fence, 'failures' => $job->failures];
}

$single = function (Job $job, array $payload) use ($name): array {
    record('single', 'start', attempt($job) + ['name' => $job->name, 'worker' => $name] + $payload);
    usleep((int) (1e6 * $payload['seconds']));
    match (true) {
        $job->name === 'timeout' => sleep(600),
        $job->name === 'dead' => $job->fail('dies on purpose'),
        $job->name === 'retried' && $job->failures === 0 => throw new RuntimeException('fails on purpose'),
        default => record('single', 'end', attempt($job)),
    };
    return $payload;
};
$failed = fn(JobInfo $info) => record('single', 'dead', ['id' => $info->id, 'reason' => $info->reason]);

$work = function (Job $job, array $payload) use ($directory): void {
    $details = ['enqueued' => (float) $job->enqueuedAt->format('U.u'), 'context' => $job->context];
    record('orchestration', 'start', attempt($job) + $payload + $details);
    usleep(random_int(5_000, 40_000));
    record('orchestration', 'end', attempt($job));
    clearstatcache();
    if (($payload['dies'] ?? false) && !file_exists("$directory/orchestration/retried-$job->id")) {
        $job->fail('dies until it is retried');
    }
};

$part = function (Job $job, array $payload): string {
    record('steps', 'start', attempt($job) + $payload);
    $token = $job->step('make', function () use ($job): string {
        $token = bin2hex(random_bytes(8));
        record('steps', 'ran', attempt($job) + ['step' => 'make#0', 'value' => $token]);
        return $token;
    });
    record('steps', 'returned', attempt($job) + ['step' => 'make#0', 'value' => $token]);
    if ($payload['dies'] ?? false) {
        $job->fail('dies on purpose');
    }
    return $token;
};

$worker = new Worker(
    new Queue($dsn),
    name: $name,
    processes: (int) $processes,
    tries: 0,
    maxCrashes: 0,
    backoff: 1,
    lease: 15,
    keepDead: 90,
    memory: 0,
    output: 'summary',
);
$worker->on('child.started', fn() => file_put_contents('/proc/self/comm', 'soak-child'));
if ($name === 'victim') {
    $worker->middleware(function (Job $job, mixed $payload, callable $next): mixed {
        $result = $next();
        usleep(in_array($job->name, ['work', 'part'], true) ? 500_000 : 0);
        return $result;
    });
} else {
    $worker->middleware(function (Job $job, mixed $payload, callable $next): mixed {
        $started = hrtime(true) / 1e9;
        try {
            return $next();
        } finally {
            record('single', 'busy', ['since' => $started]);
        }
    });
}
foreach (['load', 'plain', 'delayed', 'unique', 'retried', 'dead', 'cancelled', 'paused', 'slow'] as $job) {
    $worker->handle($job, $single, failed: $failed);
}
$worker->handle('kept', $single, failed: $failed, keepDone: 30);
$worker->handle('timeout', $single, failed: $failed, timeout: 2, failOnTimeout: true);
$worker->handle('work', $work);
$worker->handle('part', $part);
exit($worker->run(explode(',', $queues)));
