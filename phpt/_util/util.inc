<?php
// Helpers for the phpt suite: private stores, a ledger shared between processes, and exception output.

use JobQueue\Queue;
use JobQueue\Worker;

/**
 * Returns the DSN of a new, empty store. JOBQUEUE_TEST_STORE selects redis, postgres or mariadb, on the server in
 * JOBQUEUE_TEST_REDIS and so on; the default is SQLite. The store's test_dir() is removed when this process exits.
 */
function store(string $query = ''): string
{
    $name = 't' . bin2hex(random_bytes(6));
    $directory = sys_get_temp_dir() . "/jobqueue-phpt-$name";
    mkdir($directory, 0700);
    $pid = getmypid();
    register_shutdown_function(static function () use ($directory, $pid): void {
        if (getmypid() === $pid) {
            array_map('unlink', glob("$directory/*") ?: []);
            @rmdir($directory);
        }
    });
    $dsn = match (store_kind()) {
        'sqlite' => "sqlite://$directory/queue.db$query",
        'redis' => with_options(getenv('JOBQUEUE_TEST_REDIS'), $query, "prefix=$name"),
        'postgres' => with_options(getenv('JOBQUEUE_TEST_POSTGRES'), $query, "schema=$name"),
        'mariadb' => with_options(database(getenv('JOBQUEUE_TEST_MARIADB'), $name), $query),
    };
    test_dir($dsn, $directory);
    return $dsn;
}

/** Appends options to a server's DSN, omitting those that only SQLite supports. */
function with_options(string $dsn, string ...$options): string
{
    $options = array_filter(explode('&', strtr(implode('&', $options), ['?' => ''])), fn ($o) => $o !== '' && !str_starts_with($o, 'synchronous='));
    return $dsn . ($options ? '?' : '') . implode('&', $options);
}

/** Creates a MariaDB database and returns its DSN. */
function database(string $dsn, string $name): string
{
    ['host' => $host, 'port' => $port, 'user' => $user] = parse_url($dsn);
    exec("mariadb --no-defaults -h $host -P $port -u $user -e 'CREATE DATABASE $name' 2>&1", $output, $status);
    if ($status) {
        throw new RuntimeException(implode("\n", $output));
    }
    return substr($dsn, 0, strrpos($dsn, '/') + 1) . $name;
}

/** Returns the temporary directory that belongs to a store(). Only store() passes $initial. */
function test_dir(string $dsn, ?string $initial = null): string
{
    static $directories = [];
    return $directories[$dsn] ??= $initial;
}

/** The ledger is a file through which child processes report to the test. */
function ledger_path(string $dsn): string
{
    return test_dir($dsn) . '/ledger';
}

function record(string $dsn, string $line): void
{
    file_put_contents(ledger_path($dsn), "$line\n", FILE_APPEND | LOCK_EX);
}

/** @return list<string> the lines written by record() */
function ledger(string $dsn): array
{
    return is_file(ledger_path($dsn)) ? file(ledger_path($dsn), FILE_IGNORE_NEW_LINES) : [];
}

/** Prints a labelled value on one line. */
function show(string $label, mixed $value): void
{
    $flags = JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION | JSON_UNESCAPED_SLASHES;
    echo "$label: ", $value instanceof UnitEnum ? var_export($value, true) : json_encode($value, $flags), "\n";
}

/** Prints the class and message of the exception that $call throws. */
function print_exception(callable $call): void
{
    try {
        $call();
        echo "nothing thrown\n";
    } catch (\Throwable $e) {
        echo get_class($e), ': ', $e->getMessage(), "\n";
    }
}

/** Returns only the exception's class, for messages that differ between drivers. */
function exception_class(callable $call): string
{
    try {
        $call();
        return 'nothing thrown';
    } catch (\Throwable $e) {
        return get_class($e);
    }
}

/** Pushes a value, reserves the job and returns the decoded payload. */
function round_trip(Queue $queue, mixed $value): mixed
{
    $queue->push('round.trip', $value);
    $job = $queue->reserve();
    $job->done();
    return $job->payload;
}

/** Runs the worker without output until its queues are empty. */
function work(Worker $worker, array|string $queues = [], mixed ...$options): int
{
    return $worker->run($queues, ...$options + ['stopWhenEmpty' => true, 'output' => 'quiet']);
}

/** The only limit on how long something may take. It ends a test that hangs. */
const HANG_SECONDS = 90;

function wait_until(callable $condition, string $description): void
{
    $deadline = microtime(true) + HANG_SECONDS;
    while (!$condition()) {
        if (microtime(true) > $deadline) {
            echo "timed out waiting for: $description\n";
            return;
        }
        usleep(2000);
    }
}

/** Formats a job's name, state, reason, last outcome and counters, or returns "gone". */
function job_summary(?JobQueue\JobInfo $info): string
{
    if (!$info) {
        return 'gone';
    }
    $history = $info->history;
    $last = $history ? end($history)['outcome'] : 'no history';
    return "{$info->name} {$info->state->value} " . ($info->reason ?? '-') . " $last failures={$info->failures} crashes={$info->crashes} releases={$info->releases}";
}

/** Returns sqlite, redis, postgres or mariadb. */
function store_kind(): string
{
    return getenv('JOBQUEUE_TEST_STORE') ?: 'sqlite';
}

/** Opens an application connection to the store's database. */
function pdo(string $dsn): PDO
{
    $url = parse_url($dsn);
    $pdo = match (store_kind()) {
        'sqlite' => new PDO('sqlite:' . test_dir($dsn) . '/queue.db', options: [PDO::ATTR_TIMEOUT => 20]),
        'postgres' => new PDO("pgsql:host={$url['host']};port={$url['port']};dbname=" . trim($url['path'], '/'), $url['user']),
        'mariadb' => new PDO("mysql:host={$url['host']};port={$url['port']};dbname=" . trim($url['path'], '/') . ';charset=utf8mb4', $url['user']),
    };
    if (store_kind() === 'postgres') {
        parse_str($url['query'] ?? '', $query);
        $pdo->exec("SET search_path TO {$query['schema']}_app");
        $pdo->exec("CREATE SCHEMA IF NOT EXISTS {$query['schema']}_app");
    }
    return $pdo;
}

/** Executes [sql, params] and returns the first row, or false. */
function run_statement(PDO $pdo, array $statement): array|false
{
    [$sql, $params] = $statement;
    $prepared = $pdo->prepare($sql);
    $prepared->execute($params);
    $row = $prepared->columnCount() ? $prepared->fetch(PDO::FETCH_NUM) : false;
    $prepared->closeCursor();
    return $row;
}

/** Returns the results of a bulk push that must throw PushIncomplete. */
function incomplete_push(JobQueue\Queue $queue, iterable $jobs): array
{
    try {
        $queue->pushMany($jobs);
    } catch (JobQueue\PushIncomplete $e) {
        return $e->results;
    }
    throw new LogicException('pushMany() has not thrown');
}
