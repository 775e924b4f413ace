<?php

/* SPDX-License-Identifier: MIT
 *
 * The producers and workers of steps.php, which subprocess.php calls.
 */
use JobQueue\{Job, Queue, Worker};

function take_steps(Job $job, int $count): void
{
    for ($i = 0; $i < $count; $i++) {
        $job->step('step', fn() => payload($i));
    }
}

/* Runs jobs of that many steps until the queue is empty. Each job records its start and its end. */
function run_steps(string $dsn, string $steps, string $ledger, string $processes = '1'): array
{
    return work(
        $dsn,
        (int) $processes,
        function (Job $job) use ($steps, $ledger): void {
            $start = hrtime(true);
            take_steps($job, (int) $steps);
            file_put_contents($ledger, "$start " . hrtime(true) . "\n", FILE_APPEND);
        },
        fn() => null,
        ['stopWhenEmpty' => true],
    );
}

/* Runs one job that calls that many children at once. */
function run_children(string $dsn, string $count, string $ledger): array
{
    $worker = new Worker(new Queue($dsn), processes: 1, output: 'quiet', maxTime: 60);
    $worker->handle('child', fn(Job $job, int $number) => $number);
    $worker->handle('noop', function (Job $job) use ($worker, $count, $ledger): void {
        $results = $job->callAll('children', array_map(fn($number) => ['child', $number], range(1, (int) $count)));
        file_put_contents($ledger, count($results) . "\n");
        $worker->stop();
    });
    return ['code' => $worker->run([QUEUE])];
}

/* Runs until stopped. Each job records the nanoseconds since its push, or else since the signal that it waits for. */
function log_latencies(string $dsn, string $ledger): array
{
    return work(
        $dsn,
        1,
        function (Job $job, ?array $payload) use ($ledger): void {
            $sentAt = $payload['at'] ?? $job->waitFor('go');
            file_put_contents($ledger, hrtime(true) - $sentAt . "\n", FILE_APPEND);
        },
        fn() => null,
    );
}

/* Pushes jobs, and once they are all suspended, sends each a timestamped signal. */
function signal_paced(string $dsn, string $n, string $pause_ms): array
{
    $queue = new Queue($dsn);
    $ids = array_map(fn() => $queue->push('noop', null, queue: QUEUE), range(1, (int) $n));
    for ($deadline = time() + 60; $queue->stats(QUEUE)->delayed < $n; usleep(50_000)) {
        if (time() > $deadline) {
            throw new RuntimeException("fewer than $n jobs were suspended within a minute");
        }
    }
    foreach ($ids as $id) {
        usleep((int) $pause_ms * 1000);
        $queue->signal($id, 'go', hrtime(true));
    }
    return [];
}

/* Makes the queue's $n jobs run that many steps and then wait for a signal. */
function suspend_all(string $dsn, string $n, string $steps = '0'): array
{
    $result = work(
        $dsn,
        8,
        function (Job $job) use ($steps): void {
            take_steps($job, (int) $steps);
            $job->waitFor('never');
        },
        fn() => null,
        ['stopWhenEmpty' => true],
    );
    if (($suspended = (new Queue($dsn))->stats(QUEUE)->delayed) !== (int) $n) {
        throw new RuntimeException("$suspended of $n jobs were suspended");
    }
    return $result;
}
