--TEST--
Fork: phpredis reconnects in each child, and the master keeps its connection (rule K5)
--DESCRIPTION--
The master is the process that forks the children, which run the jobs. work() runs a worker until
its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
redis
--SKIPIF--
<?php if (!getenv('JOBQUEUE_TEST_REDIS')) die('skip no Redis server');
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

['host' => $host, 'port' => $port] = parse_url(getenv('JOBQUEUE_TEST_REDIS'));
$redis = new Redis();
$redis->connect($host, $port);
$master = $redis->rawCommand('CLIENT', 'ID');
$queue = new Queue($dsn = store());
$worker = new Worker($queue, tries: 1, recycleJobs: 1);
$worker->handle('id', fn () => record($dsn, $redis->rawCommand('CLIENT', 'ID')));
$queue->push('id');
$queue->push('id');
work($worker);
show('distinct connections', count(array_unique([$master, ...ledger($dsn)])));
show('master keeps its connection', $redis->rawCommand('CLIENT', 'ID') === $master);
--EXPECTF--
warning: connections opened before the fork are closed in each child: %s
distinct connections: 3
master keeps its connection: true
