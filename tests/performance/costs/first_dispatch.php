<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: first_dispatch.php DSN
 * Prints as JSON what pushes and reads cost on new connections, as in a web request. The server's time
 * goes into loading tables and compiling routines, which shows in the session's memory on PostgreSQL, and in its index
 * lookups on MariaDB.
 */
use JobQueue\Queue;

const SERVER_WORK = [
    'pgsql' => 'SELECT sum(used_bytes)::bigint / 1000 AS "server kB" FROM pg_backend_memory_contexts',
    'mysql' => "SELECT variable_value AS lookups FROM information_schema.session_status
        WHERE variable_name = 'HANDLER_READ_KEY'",
];

final class Connection extends PDO
{
    public int $statements = 0;

    public function __construct(string $dsn)
    {
        ['scheme' => $scheme, 'port' => $port] = parse_url($dsn);
        $driver = $scheme === 'mysql' ? 'mysql' : 'pgsql';
        parent::__construct("$driver:host=127.0.0.1;port=$port;dbname=jobqueue", 'jobqueue');
    }

    public function prepare(string $query, array $options = []): PDOStatement|false
    {
        $this->statements++;

        return parent::prepare($query, $options);
    }

    public function serverWork(): array
    {
        return $this->query(SERVER_WORK[$this->getAttribute(PDO::ATTR_DRIVER_NAME)])->fetch(PDO::FETCH_ASSOC);
    }
}

function measure(Queue $queue, string $dsn, array $options = [], bool $inTransaction = false, int $jobs = 1): array
{
    $connection = new Connection($dsn);
    if ($inTransaction) {
        $connection->beginTransaction();
    }
    // Laravel chooses the id itself.
    $items = array_map(fn() => ['noop', null, 'id' => uniqid(), ...$options], range(1, $jobs));
    if ($jobs === 1) {
        $queue->using($connection)->push(...$items[0]);
    } else {
        $queue->using($connection)->pushMany($items);
    }

    $counts = ['statements' => $connection->statements];
    $withoutPush = (new Connection($dsn))->serverWork();
    foreach ($connection->serverWork() as $name => $count) {
        $counts[$name] = $count - $withoutPush[$name];
    }

    return $counts;
}

/* Returns the memory of another session, from PostgreSQL's log. tools/server keeps that beside the data. */
function kilobytes_of(Connection $observer, int $pid): int
{
    $log = dirname($observer->query('SHOW data_directory')->fetchColumn()) . '/log';
    $start = strlen(file_get_contents($log));
    $observer->query("SELECT pg_log_backend_memory_contexts($pid)");
    for ($deadline = time() + 60; time() < $deadline; usleep(10_000)) {
        if (preg_match('/Grand total: .* (\d+) used/', file_get_contents($log, offset: $start), $match)) {
            return intdiv($match[1], 1000);
        }
    }
    throw new RuntimeException("PostgreSQL did not log the memory of the session $pid");
}

/* Measures a request that may also open the store's own connection. The counts cover all of its sessions. */
function measure_request(string $dsn, callable $request): array
{
    $observer = new Connection($dsn);
    $isPostgres = $observer->getAttribute(PDO::ATTR_DRIVER_NAME) === 'pgsql';
    $status = fn() => $observer
        ->query("SHOW GLOBAL STATUS WHERE variable_name IN ('Handler_read_key', 'Connections')")
        ->fetchAll(PDO::FETCH_KEY_PAIR);
    $before = $isPostgres ? $observer->query('SELECT now()')->fetchColumn() : $status();
    [$queue, $connection] = [new Queue($dsn, ['persistent' => false]), new Connection($dsn)];
    $request($queue, $connection);
    if ($isPostgres) {
        $pids = $observer
            ->query("SELECT pid FROM pg_stat_activity WHERE backend_start > '$before' AND client_port IS NOT NULL")
            ->fetchAll(PDO::FETCH_COLUMN);
        $kilobytes = array_map(fn(int $pid) => kilobytes_of($observer, $pid), $pids);
        return ['connections' => count($pids), 'server kB' => array_sum($kilobytes)];
    }
    $after = $status();

    return [
        'connections' => $after['Connections'] - $before['Connections'],
        'lookups' => $after['Handler_read_key'] - $before['Handler_read_key'],
    ];
}

/* Returns a request that pushes a job with a new unique key. */
function push_unique(array $options = []): Closure
{
    $options += ['id' => uniqid(), 'unique' => uniqid()];

    return fn(Queue $queue, Connection $connection) => $queue->using($connection)->push('noop', ...$options);
}

$queue = new Queue(($dsn = $argv[1]));
measure($queue, $dsn); // creates the schema
$id = $queue->push('noop', track: true);
echo json_encode([
    'first dispatch' => measure($queue, $dsn),
    'first dispatch, delayed' => measure($queue, $dsn, ['delay' => 60]),
    'first dispatch, grouped' => measure($queue, $dsn, ['group' => 'shop']),
    'first dispatch, in a transaction' => measure($queue, $dsn, inTransaction: true),
    'request, unique push' => measure_request($dsn, push_unique()),
    'request, debounced push' => measure_request($dsn, push_unique(['onDuplicate' => 'replace', 'delay' => 60])),
    'request, reading a job' => measure_request($dsn, fn(Queue $queue) => $queue->find($id)),
    'request, reading counts' => measure_request($dsn, fn(Queue $queue) => $queue->stats('default', minutes: 0)),
    '1,000 dispatches' => measure($queue, $dsn, jobs: 1000),
    '1,000 dispatches, delayed' => measure($queue, $dsn, ['delay' => 60], jobs: 1000),
]);
