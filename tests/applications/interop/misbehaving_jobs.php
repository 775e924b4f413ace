<?php

// SPDX-License-Identifier: MIT
// Usage: misbehaving_jobs.php DSN PDO_DSN TABLE LEDGER (pool | inline | runNext)
// The worker of test_misbehaving_jobs.py. It implements the steps of tests/support/isolation/misbehaving_jobs.py with
// PDO.
use JobQueue\{Event, Job, Queue, Worker};

[, $dsn, $pdo_dsn, $table, $ledger, $mode] = $argv;

function db(): PDO
{
    static $pdo;
    $GLOBALS['worker']->addConnection($pdo ??= new PDO($GLOBALS['pdo_dsn']));
    return $pdo;
}

function kill_session(): void
{
    $other = new PDO($GLOBALS['pdo_dsn']);
    $other->query(
        str_starts_with($GLOBALS['pdo_dsn'], 'pgsql:')
            ? 'SELECT pg_terminate_backend(' . db()->query('SELECT pg_backend_pid()')->fetchColumn() . ', 5000)'
            : 'KILL ' . db()->query('SELECT connection_id()')->fetchColumn(),
    );
}

function perform(string $steps, string $label, ?Job $job = null): void
{
    global $table;
    $insert = fn(?string $value) => db()
        ->prepare("INSERT INTO $table VALUES (?)")
        ->execute([$value]);
    foreach (array_filter(explode(' ', $steps)) as $step) {
        try {
            match ($step) {
                'write', 'insert' => $insert($label),
                'select' => db()
                    ->query("SELECT * FROM $table")
                    ->fetchAll(),
                'begin', 'native_begin' => db()->beginTransaction(),
                'raw_begin' => db()->exec('BEGIN'),
                'caught_error' => $insert(null),
                'kill_session' => kill_session(),
                'alarm' => pcntl_alarm(1),
                'pause' => time_nanosleep(1, 200_000_000) === true or throw new RuntimeException('woken early'),
                'throw' => throw new RuntimeException('thrown'),
                'fail' => $job->fail('failed'),
            };
        } catch (PDOException $e) {
            $step === 'caught_error' or throw $e;
        }
    }
}

$worker = new Worker(new Queue($dsn), processes: $mode === 'pool' ? 1 : 0, tries: 2, backoff: 0, output: 'quiet');
$worker->handle(
    'steps',
    function (Job $job, array $row) use ($ledger): void {
        file_put_contents($ledger, "{$row['label']}\n", FILE_APPEND);
        $job->defer(fn() => perform($row['cleanup'], $row['label']));
        perform($row['steps'], $row['label'], $job);
    },
    failed: fn($info) => perform($info->payload['on_failure'], $info->payload['label']),
);
$worker->on(
    'job.processed',
    fn(Event $event) => perform($event->job->payload['listener'], $event->job->payload['label']),
);

if ($mode !== 'runNext') {
    exit($worker->run(stopWhenEmpty: true));
}
try {
    while ($worker->runNext());
} catch (JobQueue\QueueException $e) {
    exit($e->errorCode === 'restart_required' ? 13 : 1);
}
