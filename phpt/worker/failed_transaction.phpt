--TEST--
Later jobs do not run in the transaction that a failed job left open (rule I4)
--DESCRIPTION--
work() runs a worker until its queues are empty; journal() returns the lines that any process has passed to record().
Rule numbers refer to doc/reference/behaviour.md.
--EXTENSIONS--
jobqueue
pdo_sqlite
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

$queue = new Queue($dsn = store());
$connect = fn () => in_array(store_kind(), ['sqlite', 'redis']) ? new PDO('sqlite:' . test_dir($dsn) . '/app.db') : pdo($dsn);
$connect()->exec('CREATE TABLE app (n integer)');

$worker = new Worker($queue, processes: 1, tries: 1);
$worker->handle('insert', function ($job, int $n) use ($connect, $dsn) {
    static $pdo;
    record($dsn, "job $n: " . ($pdo ? 'same child' : 'new child'));
    $pdo ??= $connect();
    if ($n === 2) {
        $pdo->beginTransaction();
    }
    $pdo->exec("INSERT INTO app VALUES ($n)");
    if ($n < 3) {
        throw new Exception('declined');
    }
});
foreach ([1, 2, 3] as $n) {
    $queue->push('insert', $n);
}
work($worker);
echo implode("\n", journal($dsn)), "\n";
echo implode(' ', $connect()->query('SELECT n FROM app ORDER BY n')->fetchAll(PDO::FETCH_COLUMN));
--EXPECT--
job 1: new child
job 2: same child
job 3: new child
1 3
