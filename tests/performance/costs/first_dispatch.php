<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: first_dispatch.php DSN
 * Prints as JSON what a push costs through an application's new connection, as in a web request. The server's time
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

function measure(Queue $queue, string $dsn, array $options = [], bool $inTransaction = false): array
{
    $connection = new Connection($dsn);
    if ($inTransaction) {
        $connection->beginTransaction();
    }
    // Laravel chooses the id itself.
    $queue->using($connection)->push('noop', ...['id' => uniqid(), ...$options]);

    $counts = ['statements' => $connection->statements];
    $withoutPush = (new Connection($dsn))->serverWork();
    foreach ($connection->serverWork() as $name => $count) {
        $counts[$name] = $count - $withoutPush[$name];
    }

    return $counts;
}

$queue = new Queue(($dsn = $argv[1]));
measure($queue, $dsn); // creates the schema
echo json_encode([
    'first dispatch' => measure($queue, $dsn),
    'first dispatch, delayed' => measure($queue, $dsn, ['delay' => 60]),
    'first dispatch, grouped' => measure($queue, $dsn, ['group' => 'shop']),
    'first dispatch, in a transaction' => measure($queue, $dsn, inTransaction: true),
]);
