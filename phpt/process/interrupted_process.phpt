--TEST--
A process is not reused after a timeout, even a swallowed one (rules I2, I4, I5)
--DESCRIPTION--
executeFenced() runs a statement only while this attempt still owns the job. work() runs a worker
until its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, LeaseLost, Queue, QueueException, Worker};

$dsn = store();
$queue = new Queue($dsn);
$state = 'clean';
$worker = new Worker($queue, processes: 1, tries: 1);
$worker->handle('slow', function (Job $job) use ($dsn, &$state) {
    $state = 'dirty';
    try { sleep(60); } catch (Exception) { }
    try { $job->executeFenced(['return 1', []]); } catch (LeaseLost) { record($dsn, 'fenced statement rejected'); }
}, timeout: 0.3);
$worker->handle('next', function () use ($dsn, &$state) { record($dsn, "next job: $state"); });
$worker->on('child.stopping', function () use ($dsn, &$state) { record($dsn, "stopping: $state"); });
$id = $queue->push('slow');
$queue->push('next');
show('exit code', work($worker));
show('reason', $queue->find($id)->reason);

$queue->push('slow');
$queue->push('next');
foreach ([1, 2] as $call) {
    try { $worker->runNext(); } catch (QueueException $e) { record($dsn, $e->errorCode); }
}
echo implode("\n", ledger($dsn));
?>
--EXPECT--
exit code: 0
reason: "timed_out"
fenced statement rejected
next job: clean
stopping: clean
fenced statement rejected
restart_required
restart_required
