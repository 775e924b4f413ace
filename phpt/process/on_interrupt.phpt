--TEST--
JobInternals::onInterrupt() runs before the stack unwinds and may kill the child
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
posix
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\JobInternals;
use JobQueue\{Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, tries: 1, timeout: 0.5);
$worker->handle('slow', function (Job $job, bool $kill) use ($dsn) {
    JobInternals::onInterrupt($job, function (bool $timedOut) use ($dsn, $kill) {
        record($dsn, 'callback ' . json_encode($timedOut));
        if ($kill) posix_kill(getmypid(), 9);
    });
    try {
        sleep(60);
    } finally {
        record($dsn, 'finally');
    }
});
foreach ([false, true] as $kill) {
    $id = $queue->push('slow', $kill);
    work($worker);
    record($dsn, $queue->find($id)->reason);
}
echo implode("\n", ledger($dsn));
?>
--EXPECTF--
callback true
finally
timed_out
callback true
timed_out
