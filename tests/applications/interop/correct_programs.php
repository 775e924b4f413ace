<?php

// SPDX-License-Identifier: MIT
// Usage: correct_programs.php DIRECTORY PDO_DSN (loop | pool | inline) (named | unnamed)
// The programs of test_correct_programs.py. Each runs three jobs, and prints a line with their results.
use JobQueue\{Job, Queue, Worker};

[, $directory, $dsn, $mode, $naming] = $argv;
[$driver, $settings] = explode(':', $dsn, 2);
parse_str(strtr($settings, ';', '&'), $server);
$conninfo = strtr($settings, ';', ' ');
set_error_handler(
    fn(int $level, string $message) => error_reporting() & $level ? throw new ErrorException($message) : true,
);

/** Marks a connection that the application could name. */
function name(object $connection): object
{
    if ($GLOBALS['naming'] === 'named') {
        $GLOBALS['worker']?->addConnection($connection);
    }
    return $connection;
}

function connect(array $options = []): PDO
{
    return new PDO($GLOBALS['dsn'], options: $options);
}

function with_table(PDO $db): PDO
{
    $db->exec('CREATE TEMPORARY TABLE t (n integer PRIMARY KEY)');
    return $db;
}

/** Returns the sum of all rows after the insertion. */
function insert(PDO $db, int $n): int
{
    $db->exec("INSERT INTO t VALUES ($n)");
    return $db->query('SELECT sum(n) FROM t')->fetchColumn();
}

function insert_and_commit(PDO $db, int $n): array
{
    return [$db->beginTransaction(), insert($db, $n), $db->commit()];
}

class NestingPdo extends PDO
{
    private int $level = 0;

    public function beginTransaction(): bool
    {
        return $this->level++ ? $this->exec("SAVEPOINT s$this->level") !== false : parent::beginTransaction();
    }

    public function commit(): bool
    {
        return --$this->level || parent::commit();
    }
}

/** Connects on first use, and never calls PDO's constructor. */
class LazyPdo extends PDO
{
    private PDO $inner;

    public function __construct() {}

    public function inner(): PDO
    {
        return $this->inner ??= with_table(connect());
    }
}

// A program has a start, which runs once in the process, and a job, which receives the start's result and 1, 2 or 3.
$table = fn() => name(with_table(connect()));
$programs = [
    'temporary table' => [$table, insert(...)],
    'committed transactions' => [$table, insert_and_commit(...)],
    'caught error' => [
        $table,
        function (PDO $db, int $n) {
            try {
                return insert_and_commit($db, 1);
            } catch (PDOException) {
                return [$db->rollBack(), insert($db, $n)];
            }
        },
    ],
    'cursor across jobs' => [
        fn() => name(connect())->query('SELECT 1 UNION SELECT 2 UNION SELECT 3 ORDER BY 1'),
        fn(PDOStatement $cursor) => $cursor->fetchColumn(),
    ],
    'transaction across jobs' => [
        fn() => with_table(connect()),
        fn(PDO $db, int $n) => [$n === 1 && $db->beginTransaction(), insert($db, $n), $n === 3 && $db->commit()],
    ],
    'scratch database in a transaction' => [
        fn() => new ArrayObject(),
        function (ArrayObject $kept, int $n) {
            $db = $kept[$n] = with_table(new PDO('sqlite::memory:'));
            return [$db->beginTransaction(), insert($db, $n)];
        },
    ],
    'scratch SQLite3 in a transaction' => [
        fn() => new SQLite3(':memory:'),
        function (SQLite3 $db, int $n) {
            $db->exec($n === 1 ? 'BEGIN; CREATE TABLE t (n)' : "INSERT INTO t VALUES ($n)");
            return $db->querySingle('SELECT sum(n) FROM t');
        },
    ],
    'connection per job' => [
        fn() => null,
        function (null $state, int $n) use ($table) {
            $reference = WeakReference::create($db = $table());
            $result = insert_and_commit($db, $n);
            unset($db);
            return [$result, $reference->get()];
        },
    ],
    'persistent connection' => [
        fn() => null,
        function (null $state, int $n) {
            $db = name(connect([PDO::ATTR_PERSISTENT => true]));
            return insert_and_commit($n === 1 ? with_table($db) : $db, $n);
        },
    ],
    'subclass with savepoints' => [
        fn() => name(with_table(new NestingPdo($dsn))),
        fn(PDO $db, int $n) => [$db->beginTransaction(), insert_and_commit($db, $n), $db->commit()],
    ],
    'lazy subclass' => [fn() => name(new LazyPdo()), fn(LazyPdo $db, int $n) => insert_and_commit($db->inner(), $n)],
];
$programs += match ($driver) {
    'sqlite' => [
        'session setting' => [
            fn() => [($db = name(connect())), $db->exec('PRAGMA cache_size = 77')],
            fn(array $state) => $state[0]->query('PRAGMA cache_size')->fetchColumn(),
        ],
    ],
    'pgsql' => [
        'session setting' => [
            fn() => [($db = name(connect())), $db->exec('SET search_path TO tenant')],
            fn(array $state) => $state[0]->query('SHOW search_path')->fetchColumn(),
        ],
        'asynchronous query' => [
            fn() => name(pg_connect($conninfo, PGSQL_CONNECT_FORCE_NEW)),
            function ($db, int $n) {
                while (pg_get_result($db));
                pg_send_query($db, "SELECT $n");
                return pg_fetch_row(pg_get_result($db));
            },
        ],
        'result read by the next job' => [
            fn() => name(pg_connect($conninfo, PGSQL_CONNECT_FORCE_NEW)),
            function ($db, int $n) {
                for ($rows = []; ($result = pg_get_result($db)); ) {
                    $rows[] = pg_fetch_row($result);
                }
                return [$rows, pg_send_query($db, "SELECT $n, pg_sleep(0.02)")];
            },
        ],
        'closed connection' => [
            fn() => new ArrayObject(),
            fn(ArrayObject $kept, int $n) => pg_close($kept[$n] = name(pg_connect($conninfo, PGSQL_CONNECT_FORCE_NEW))),
        ],
        'failed pg_pconnect' => [
            fn() => null,
            fn() => [@pg_pconnect('host=127.0.0.1 port=1'), pg_ping(name(pg_pconnect($conninfo)))],
        ],
    ],
    'mysql' => [
        'session setting' => [
            fn() => [($db = name(connect([PDO::ATTR_AUTOCOMMIT => false]))), $db->exec("SET time_zone = '+03:00'")],
            fn(array $state) => $state[0]->query('SELECT @@time_zone')->fetchColumn(),
        ],
        'autocommit off' => [
            fn() => name(with_table(connect([PDO::ATTR_AUTOCOMMIT => false]))),
            fn(PDO $db, int $n) => [
                insert($db, $n),
                $db->commit(),
                $db->query('SELECT count(*) FROM t')->fetchColumn(),
            ],
        ],
        'unbuffered result across jobs' => [
            fn() => name(
                connect([
                    PHP_VERSION_ID < 80400
                        ? PDO::MYSQL_ATTR_USE_BUFFERED_QUERY
                        : Pdo\Mysql::ATTR_USE_BUFFERED_QUERY => false,
                ]),
            )->query('SELECT seq FROM seq_1_to_9'),
            fn(PDOStatement $cursor) => $cursor->fetchColumn(),
        ],
        'stored procedure' => [
            $table,
            function (PDO $db, int $n) {
                $db->exec(
                    'CREATE OR REPLACE PROCEDURE store(x integer) BEGIN START TRANSACTION; ' .
                        'INSERT INTO t VALUES (x); SELECT sum(n) FROM t; COMMIT; END',
                );
                return $db->query("CALL store($n)")->fetchColumn();
            },
        ],
        'unread results of mysqli' => [
            fn() => new mysqli($server['host'], $server['user'], '', $server['dbname'], $server['port']),
            function (mysqli $db, int $n) {
                return $n === 1
                    ? $db->multi_query('SELECT 1; SELECT 2')
                    : [$db->store_result()->fetch_row(), $db->more_results() && $db->next_result()];
            },
        ],
    ],
};

function run_in_loop(callable $start, callable $job): array
{
    $state = $start();
    return array_map(fn(int $n) => $job($state, $n), [1, 2, 3]);
}

function run_in_worker(callable $start, callable $job): array
{
    global $directory, $mode, $worker;
    $queue = new Queue("sqlite:$directory/queue.db");
    $ids = array_map(fn(int $n) => $queue->push('job', $n, track: true), [1, 2, 3]);
    $state = null;
    $worker = new Worker($queue, processes: $mode === 'pool' ? 1 : 0, tries: 1, output: 'quiet');
    $worker->on('child.started', function () use ($start, &$state): void {
        $state = $start();
    });
    $worker->handle('job', function (Job $_, int $n) use ($job, &$state) {
        return $job($state, $n);
    });
    $worker->run(stopWhenEmpty: true);
    return array_map(fn(string $id) => $queue->wait($id, timeout: 5), $ids);
}

$worker = null;
foreach ($programs as $name => $program) {
    echo "$name: ", json_encode($mode === 'loop' ? run_in_loop(...$program) : run_in_worker(...$program)), "\n";
}
