--TEST--
Child exit: closes the connections of the Queues that its jobs have used (rule K7)
--EXTENSIONS--
jobqueue
pdo_pgsql
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('postgres');
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

// PostgreSQL counts the sessions that ended without a goodbye for each database.
$pdo = pdo($dsn = store());
$pdo->exec('CREATE DATABASE ' . ($name = basename(strtr(test_dir($dsn), '-', '_'))));
$queue = new Queue(dirname(getenv('JOBQUEUE_TEST_POSTGRES')) . "/$name", ['persistent' => false]);
$pdo = null;

$worker = new Worker($queue, recycleJobs: 1);
$worker->handle('push', fn () => $queue->push('next', queue: 'other'));
$queue->push('push');
$queue->push('push');
work($worker);
show('pushed', $queue->stats('other')->ready);
$worker = $queue = null;

$pdo = pdo($dsn);
$sessions = "SELECT count(*) FROM pg_stat_activity WHERE datname = '$name' AND usename IS NOT NULL";
wait_until(fn () => $pdo->query($sessions)->fetchColumn() === 0, 'the end of all sessions');
show('abandoned', $pdo->query("SELECT sessions_abandoned FROM pg_stat_database WHERE datname = '$name'")->fetchColumn());
--EXPECT--
pushed: 2
abandoned: 0
