<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: subprocess.php FUNCTION DSN ARGUMENT...
 * Calls one of the producers or workers below and prints its result as JSON. The benchmarks start this script so that
 * each measurement has a process of its own. Workers write their observations to the file $ledger.
 */
use JobQueue\{Bytes, Event, Job, Queue, Worker};

require __DIR__ . '/aged.php';
require __DIR__ . '/commits_subprocess.php';
require __DIR__ . '/dashboard_client.php';
require __DIR__ . '/everyday_subprocess.php';
require __DIR__ . '/steps_subprocess.php';

$startedAt = hrtime(true); /* when the interpreter started this script */
const QUEUE = 'bench';

function payload(int $i): array
{
    return ['id' => $i, 'email' => "user$i@example.com", 'n' => 3.14];
}

function jobs(int $n, array $options = []): Generator
{
    for ($i = 0; $i < $n; $i++) {
        yield ['noop', payload($i), 'queue' => QUEUE] + $options;
    }
}

/* Runs a worker with one handler. Each child calls $end before it exits. */
function work(
    string $dsn,
    int $processes,
    callable $handler,
    callable $end,
    array $options = [],
    array $queues = [QUEUE],
): array {
    $worker = new Worker(new Queue($dsn), ...['processes' => $processes, 'output' => 'quiet'] + $options);
    $worker->handle('noop', $handler);
    $worker->on('child.stopping', $end);
    return ['code' => $worker->run($queues)];
}

/* Pushes jobs one at a time. */
function push(string $dsn, string $n): array
{
    $queue = new Queue($dsn);
    $queue->push('noop', payload(0), queue: QUEUE);
    $start = hrtime(true);
    for ($i = 0; $i < $n; $i++) {
        $queue->push('noop', payload($i), queue: QUEUE);
    }
    return ['rate' => ($n / (hrtime(true) - $start)) * 1e9];
}

/* Opens a new connection for each push. */
function push_fresh(string $dsn, string $n): array
{
    (new Queue($dsn, ['persistent' => false]))->push('noop', payload(0), queue: QUEUE);
    $start = hrtime(true);
    for ($i = 0; $i < $n; $i++) {
        (new Queue($dsn, ['persistent' => false]))->push('noop', payload($i), queue: QUEUE);
    }
    return ['rate' => ($n / (hrtime(true) - $start)) * 1e9];
}

/* Pushes jobs whose encoded payloads have the given size. */
function push_sized(string $dsn, string $n, string $bytes): array
{
    $text = str_repeat('x', (int) $bytes - 2);
    (new Queue($dsn))->pushMany(
        (function () use ($n, $text) {
            for ($i = 0; $i < $n; $i++) {
                yield ['noop', $text, 'queue' => QUEUE];
            }
        })(),
        fn(array $ids) => null,
    );
    return ['pushed' => (int) $n];
}

function push_many(string $dsn, string $n): array
{
    $queue = new Queue($dsn);
    $queue->push('noop', payload(0), queue: QUEUE);
    $start = hrtime(true);
    $queue->pushMany(jobs((int) $n), fn(array $ids) => null);
    return ['rate' => ($n / (hrtime(true) - $start)) * 1e9];
}

/* Pushes jobs that all become due at the Unix time $at. */
function push_delayed(string $dsn, string $n, string $at): array
{
    (new Queue($dsn))->pushMany(jobs((int) $n, ['at' => new DateTimeImmutable("@$at")]), fn(array $ids) => null);
    return ['pushed' => (int) $n];
}

/* Runs jobs until the queue is empty. Each child records its first and last start time and its job count. */
function drain(string $dsn, string $processes, string $max, string $ledger, array $options = []): array
{
    $first = $last = 0;
    $count = 0;
    return work(
        $dsn,
        (int) $processes,
        function (Job $job, mixed $payload) use (&$first, &$last, &$count): void {
            $last = hrtime(true);
            $first = $first ?: $last;
            $count++;
        },
        function () use (&$first, &$last, &$count, $ledger): void {
            if ($count) {
                file_put_contents($ledger, "$first $last $count\n", FILE_APPEND | LOCK_EX);
            }
        },
        ['maxJobs' => (int) $max, 'stopWhenEmpty' => true] + $options,
    );
}

function drain_without_prefetch(string $dsn, string $processes, string $max, string $ledger): array
{
    return drain($dsn, $processes, $max, $ledger, ['prefetch' => 0]);
}

function push_backlog(string $dsn, string $n, string $options): array
{
    (new Queue($dsn))->pushMany(jobs((int) $n, json_decode($options, true)), fn(array $ids) => null);
    return ['pushed' => (int) $n];
}

function push_alternating_tags(string $dsn, string $n): array
{
    $tagged = function () use ($n): Generator {
        foreach (jobs((int) $n) as $i => $job) {
            yield $job + ['tags' => [$i % 2 ? 'odd' : 'even']];
        }
    };
    (new Queue($dsn))->pushMany($tagged(), fn(array $ids) => null);
    return ['pushed' => (int) $n];
}

function push_batch(string $dsn, string $n): array
{
    (new Queue($dsn))->batch(jobs((int) $n));
    return ['peak_kb' => getrusage()['ru_maxrss']];
}

function push_chain(string $dsn, string $length, string $chains = '1'): array
{
    $queue = new Queue($dsn);
    for ($i = 0; $i < $chains; $i++) {
        $queue->chain(iterator_to_array(jobs((int) $length)));
    }
    return ['pushed' => $length * $chains];
}

function limit_group(string $dsn, string $group, string $options): array
{
    (new Queue($dsn))->limit(QUEUE, $group, ...json_decode($options, true));
    return [];
}

function limit_tag(string $dsn, string $tag, string $options): array
{
    (new Queue($dsn))->limit(QUEUE, ...['tag' => $tag] + json_decode($options, true));
    return [];
}

function limit_name(string $dsn, string $options): array
{
    (new Queue($dsn))->limit(QUEUE, ...['name' => 'noop'] + json_decode($options, true));
    return [];
}

function await_workers(string $dsn, string $count): array
{
    $queue = new Queue($dsn);
    for ($deadline = time() + 60; count($queue->workers()) < $count; usleep(50_000)) {
        if (time() > $deadline) {
            throw new RuntimeException("fewer than $count workers registered within a minute");
        }
    }
    return [];
}

/* Marks every waiting job as dead. */
function fail_all(string $dsn): array
{
    ini_set('error_log', '/dev/null'); /* the worker logs every dead job */
    return work($dsn, 1, fn(Job $job) => $job->fail('benchmark'), fn() => null, ['stopWhenEmpty' => true]);
}

/* Records the nanoseconds from startup to the start of the first job. */
function time_first_job(string $dsn, string $ledger): array
{
    global $startedAt;
    $handler = fn(Job $job) => file_put_contents($ledger, hrtime(true) - $startedAt . "\n");
    return work($dsn, 1, $handler, fn() => null, ['maxJobs' => 1]);
}

/* Runs until stopped, and records the time from push to start for each job. */
function serve(string $dsn, string $ledger, string $processes = '1'): array
{
    $latency = [];
    return work(
        $dsn,
        (int) $processes,
        function (Job $job, mixed $payload) use (&$latency): void {
            if (isset($payload['at'])) {
                $latency[] = hrtime(true) - $payload['at'];
            }
            if (isset($payload['sleep'])) {
                usleep($payload['sleep']);
            }
        },
        function () use (&$latency, $ledger): void {
            if ($latency) {
                file_put_contents($ledger, implode("\n", $latency) . "\n", FILE_APPEND | LOCK_EX);
            }
        },
    );
}

/* Runs until stopped. Each job records its id, start time and pid, and then sleeps. */
function log_starts(string $dsn, string $ledger, string $microseconds, string $processes = '1'): array
{
    return work(
        $dsn,
        (int) $processes,
        function (Job $job, mixed $payload) use ($ledger, $microseconds): void {
            file_put_contents($ledger, "$payload[id] " . hrtime(true) . ' ' . getmypid() . "\n", FILE_APPEND);
            usleep((int) $microseconds);
        },
        fn() => null,
    );
}

/*
 * Runs $n jobs that become due at $at. Records the delay of the first start, the rate, and the total and distinct job
 * counts.
 */
function burst(string $dsn, string $n, string $at, string $ledger): array
{
    $seen = str_repeat("\0", (int) $n);
    $first = $last = $count = 0;
    $latency = 0.0;
    return work(
        $dsn,
        1,
        function (Job $job, mixed $payload) use (&$seen, &$first, &$last, &$count, &$latency, $at): void {
            $last = hrtime(true);
            if ($count++ === 0) {
                $first = $last;
                $latency = (microtime(true) - (float) $at) * 1000;
            }
            $seen[$payload['id']] = "\1";
        },
        function () use (&$seen, &$first, &$last, &$count, &$latency, $ledger): void {
            $row = [
                'latency' => $latency,
                'rate' => (($count - 1) / max(1, $last - $first)) * 1e9,
                'count' => $count,
                'distinct' => substr_count($seen, "\1"),
            ];
            if ($count) {
                file_put_contents($ledger, json_encode($row));
            }
        },
        ['maxJobs' => (int) $n, 'maxTime' => 30],
    );
}

/* Pushes to another queue every 5 ms until the Unix time $until. Returns the slowest push in milliseconds. */
function push_concurrently(string $dsn, string $until): array
{
    $queue = new Queue($dsn);
    $longest = 0;
    for ($i = 0; microtime(true) < (float) $until; $i++) {
        $start = hrtime(true);
        $queue->push('noop', payload($i), queue: 'other');
        $longest = max($longest, hrtime(true) - $start);
        usleep(5000);
    }
    return ['longest' => $longest / 1e6, 'pushed' => $i];
}

/* Pushes one job that sleeps. */
function push_slow_job(string $dsn, string $microseconds): array
{
    (new Queue($dsn))->push('noop', ['sleep' => (int) $microseconds], queue: QUEUE);
    return ['pushed' => 1];
}

function push_and_wait(string $dsn): array
{
    $queue = new Queue($dsn);
    $durations = [];
    for ($i = 0; $i < 21; $i++) {
        $at = hrtime(true);
        $queue->wait($queue->push('noop', payload($i), queue: QUEUE, track: true), 60);
        $durations[] = (hrtime(true) - $at) / 1e6;
    }
    sort($durations);
    return ['p50' => $durations[10]];
}

function request_restart(string $dsn): array
{
    (new Queue($dsn))->restartWorkers();
    return ['at' => hrtime(true)];
}

/* Keeps the store open until standard input is closed. Otherwise SQLite would delete its -shm file,
 * from which SqliteStore::transactions() reads the number of commits. */
function keep_open(string $dsn): array
{
    $queue = new Queue($dsn);
    $queue->push('noop', payload(0), queue: 'other');
    echo "open\n";
    fgets(STDIN);
    return [];
}

/* An idle interpreter without the extension, as the baseline for memory use. */
function bare(): array
{
    echo "open\n";
    fgets(STDIN);
    return [];
}

/* Pushes timestamped jobs at a fixed interval. Returns percentiles of the push duration in milliseconds. */
function push_paced(string $dsn, string $n, string $pause_ms, string $group = ''): array
{
    $queue = new Queue($dsn);
    $durations = [];
    for ($i = 0; $i < $n; $i++) {
        $at = hrtime(true);
        $queue->push('noop', ['at' => $at] + payload($i), queue: QUEUE, group: $group ?: null);
        $durations[] = (hrtime(true) - $at) / 1e6;
        usleep((int) $pause_ms * 1000);
    }
    sort($durations);
    return [
        'pushed' => (int) $n,
        'p50' => $durations[intdiv((int) $n, 2)],
        'p99' => $durations[max(0, (int) ($n * 0.99) - 1)],
    ];
}

/* Pushes a scheduling workload; see scheduling.php. Payloads are random so that no store can compress them. */
function push_phases(string $dsn, string $json): array
{
    $phases = json_decode($json);
    (new Queue($dsn))->pushMany(
        (function () use ($phases) {
            foreach ($phases as [$count, $seconds, $bytes]) {
                $payload = [
                    'sleep' => (int) round($seconds * 1e6),
                    'data' => $bytes ? new Bytes(random_bytes($bytes)) : null,
                ];
                for ($i = 0; $i < $count; $i++) {
                    yield ['noop', $payload, 'queue' => QUEUE];
                }
            }
        })(),
        fn(array $ids) => null,
    );
    return ['pushed' => array_sum(array_column($phases, 0))];
}

/* Drains a scheduling workload and appends this worker's report to the ledger. */
function drain_phases(string $dsn, string $processes, string $options, string $ledger): array
{
    $start = hrtime(true);
    $worker = new Worker(new Queue($dsn), processes: (int) $processes, output: 'quiet', stopWhenEmpty: true);
    $worker->handle('noop', fn(Job $job, array $payload) => $payload['sleep'] ? usleep($payload['sleep']) : null);
    $worker->on('worker.stopping', function (Event $event) use ($start, $ledger): void {
        $report = [
            'start' => $start,
            'end' => hrtime(true),
            'jobs' => $event->data['jobs'],
            'peak_kb' => getrusage(1)['ru_maxrss'],
        ];
        file_put_contents($ledger, json_encode($report) . "\n", FILE_APPEND | LOCK_EX);
    });
    return ['code' => $worker->run([QUEUE], ...json_decode($options, true))];
}

/* The first slow job pushes a job to the queue "urgent", which the worker reads first. The urgent
 * job writes the nanoseconds from its push to its start to the ledger. */
/* The last of the names is QUEUE. */
function queue_names(string $count): array
{
    return [...array_map(fn(int $i) => "tenant-$i", range(2, (int) $count)), QUEUE];
}

function push_to_each_queue(string $dsn, string $queues): array
{
    (new Queue($dsn))->pushMany(array_map(fn($name) => ['noop', payload(0), 'queue' => $name], queue_names($queues)));
    return ['pushed' => (int) $queues];
}

function push_to_random_queues(string $dsn, string $queues, string $n, string $intervalMs): array
{
    [$queue, $names] = [new Queue($dsn), queue_names($queues)];
    mt_srand(1);
    for ($i = 0; $i < $n; $i++) {
        $queue->push('noop', payload($i), queue: $names[array_rand($names)]);
        usleep(1000 * $intervalMs);
    }
    return ['pushed' => (int) $n];
}

function serve_queues(string $dsn, string $queues, string $ledger, string $jobsPerLine, string $options): array
{
    $count = 0;
    $worker = new Worker(new Queue($dsn), ...['processes' => 1, 'output' => 'quiet'] + json_decode($options, true));
    $worker->handle('noop', function () use (&$count, $ledger, $jobsPerLine): void {
        if (++$count % $jobsPerLine === 0) {
            file_put_contents($ledger, "\n", FILE_APPEND);
        }
    });
    return ['code' => $worker->run(queue_names($queues))];
}

function await_urgent(string $dsn, string $ledger): array
{
    $queue = new Queue($dsn);
    $worker = new Worker($queue, processes: 1, output: 'quiet');
    $urgentId = null;
    $worker->handle('noop', function (Job $job, array $payload) use ($queue, &$urgentId): void {
        if ($payload['sleep']) {
            $urgentId ??= $queue->push('urgent', hrtime(true), queue: 'urgent');
            usleep($payload['sleep']);
        }
    });
    $worker->handle('urgent', function (Job $job, int $pushedAt) use ($worker, $ledger): void {
        file_put_contents($ledger, hrtime(true) - $pushedAt . "\n");
        $worker->stop();
    });
    return ['code' => $worker->run(['urgent', QUEUE])];
}

[, $function, $dsn] = $argv;
echo json_encode($function($dsn, ...array_slice($argv, 3))), "\n";
