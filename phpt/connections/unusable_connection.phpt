--TEST--
Children whose new connections do not work are replaced with an increasing delay (rules D7, G7)
--DESCRIPTION--
ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
pdo_sqlite
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

/** Stands for a proxy that accepts connections while its server is down. */
final class Proxy extends PDO
{
    public function getAttribute(int $attribute): mixed { return 'pgsql'; }
    public function exec(string $statement): int|false { return count(ledger($GLOBALS['dsn'])) < 7 ? false : 0; }
}

($queue = new Queue($dsn = store()))->push('job');
$worker = new Worker($queue, processes: 1, tries: 1, output: 'quiet');
$worker->on('child.started', function () use ($worker, $dsn, &$pdo): void {
    record($dsn, 'started');
    $worker->addConnection($pdo = new Proxy('sqlite::memory:'));
});
$start = microtime(true);
$worker->handle('job', fn (Job $job) => print "attempt $job->attempt\n")->run(stopWhenEmpty: true);
var_dump(microtime(true) - $start > 0.5, $queue->jobs(state: 'dead'));
--EXPECTF--
%Aattempt 1
%Abool(true)
array(0) {
}
