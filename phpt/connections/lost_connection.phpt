--TEST--
After a named connection is lost, the next job gets a working one and uses no try (rule D7)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
pdo_mysql
pdo_pgsql
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('postgres', 'mariadb');
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue($dsn = store());
ini_set('error_log', test_dir($dsn) . '/log');
[$own_id, $kill] = str_starts_with($dsn, 'postgres')
    ? ['SELECT pg_backend_pid()', 'SELECT pg_terminate_backend(%d, 60000)']
    : ['SELECT connection_id()', 'KILL %d'];

foreach ([1, 0] as $processes) {
    $worker = new Worker($queue, processes: $processes, tries: 1, output: 'quiet');
    $worker->on('child.started', function () use ($worker, $dsn, &$pdo): void { $worker->addConnection($pdo = pdo($dsn)); });
    $worker->handle('loses', function () use (&$pdo, $dsn, $own_id, $kill): void {
        pdo($dsn)->exec(sprintf($kill, $pdo->query($own_id)->fetchColumn()));
    });
    $worker->handle('queries', function (Job $job) use (&$pdo, $dsn): void {
        record($dsn, $pdo->query("SELECT 'attempt $job->attempt'")->fetchColumn());
    });
    array_map($queue->push(...), ['loses', 'queries', 'queries']);
    $code = $worker->run(stopWhenEmpty: true);
    $stats = $queue->stats('default');
    echo "processes $processes: exit code $code, ready $stats->ready, dead $stats->dead\n";
}
echo implode("\n", ledger($dsn));
--EXPECT--
processes 1: exit code 0, ready 0, dead 0
processes 0: exit code 13, ready 2, dead 0
attempt 1
attempt 1
