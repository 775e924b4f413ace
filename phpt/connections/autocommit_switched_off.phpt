--TEST--
A child is replaced after a job has turned off autocommit on a named MySQL connection (rule D7)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
pdo_mysql
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('mariadb');
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

$queue = new Queue($dsn = store());
ini_set('error_log', test_dir($dsn) . '/log');
pdo($dsn)->exec('CREATE TABLE app (n integer)');
$db = function () use ($dsn, &$pdo, &$worker): PDO { $worker->addConnection($pdo ??= pdo($dsn)); return $pdo; };
$turn_off = fn () => $db()->setAttribute(PDO::ATTR_AUTOCOMMIT, false);

foreach (['on' => $db, 'unknown' => fn () => null, 'off' => $turn_off] as $at_start => $connect) {
    pdo($dsn)->exec('DELETE FROM app');
    $worker = (new Worker($queue, processes: 1))
        ->on('child.started', function () use ($connect, $dsn, $at_start): void { $connect(); record($dsn, $at_start); })
        ->handle('turns off', $turn_off)
        ->handle('inserts', fn () => [$db()->exec('INSERT INTO app VALUES (1)'), $at_start === 'off' && $db()->exec('COMMIT')]);
    array_map($queue->push(...), ['turns off', 'inserts', 'inserts']);
    work($worker);
    printf("autocommit %s at the start: children: %d, rows: %d\n", $at_start,
        count(array_keys(ledger($dsn), $at_start)), pdo($dsn)->query('SELECT count(*) FROM app')->fetchColumn());
}
--EXPECT--
autocommit on at the start: children: 2, rows: 2
autocommit unknown at the start: children: 2, rows: 2
autocommit off at the start: children: 1, rows: 2
