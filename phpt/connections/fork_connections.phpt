--TEST--
Fork: an open PDO connection prevents run(), and makes the work command load the application in each child (rules K5, K6)
--DESCRIPTION--
work() runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
pdo_sqlite
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('sqlite', 'postgres', 'mariadb');
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Console, Job, Queue, Worker};

// Each child of the work command executes this file again. The environment variables tell it to use
// the store and directory of the test instead of creating new ones.
$isChild = (bool) getenv('TEST_DSN');
$dsn = getenv('TEST_DSN') ?: store();
$directory = getenv('TEST_DIRECTORY') ?: test_dir($dsn);
putenv("TEST_DSN=$dsn");
putenv("TEST_DIRECTORY=$directory");

$pdo = store_kind() === 'sqlite' ? new PDO("sqlite:$directory/app.db") : pdo($dsn);
$pdo->exec('CREATE TABLE IF NOT EXISTS app (n integer)');
$loadedBy = getmypid();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 2, tries: 1, output: 'quiet');
$worker->handle('echo', fn (Job $job, int $n) => $loadedBy === getmypid() ? $pdo->query("SELECT $n")->fetchColumn() : -1);
if (!$isChild) {
    $ids = array_map(fn (int $n) => $queue->push('echo', $n, track: true), range(1, 9));
    print_exception(fn () => work($worker));
}
show('exit code', Console::run(['app', 'work', '--stop-when-empty'], $worker));
echo implode(' ', array_map(fn (string $id) => $queue->wait($id, timeout: 5), $ids)), "\n";
--EXPECTF--
JobQueue\%s: cannot start the worker: a %s connection is open (%s), and forked children cannot share it. %s
note: Loading the application in each child, because a %s connection is open (%s). %s
exit code: 0
1 2 3 4 5 6 7 8 9
