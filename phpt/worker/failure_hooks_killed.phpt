--TEST--
A killed failure hook is retried; its third and last try does not receive the job's payload (rule F6)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
posix
--CAPTURE_STDIO--
STDOUT
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{JobInfo, Queue, Worker};

$dsn = store();
ini_set('error_log', test_dir($dsn) . '/errors');
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 1, tries: 1, output: test_dir($dsn) . '/output');
$worker->handle('once', fn () => throw new DomainException('no'), failed: function (JobInfo $info) use ($dsn) {
    record($dsn, "once $info->reason " . json_encode($info->payload));
    count(preg_grep('/^once/', ledger($dsn))) > 1 || posix_kill(getmypid(), 9);
});
$worker->handle('always', fn () => throw new DomainException('no'), failed: function (JobInfo $info) use ($dsn) {
    record($dsn, "always $info->reason " . json_encode($info->payload) . ' ' . ($info->payloadError ?? 'null'));
    posix_kill(getmypid(), 9);
});
$queue->push('once', ['invoice' => 7]);
$queue->push('always', ['invoice' => 8]);
show('exit code', work($worker));
$all = ledger($dsn);
echo implode("\n", preg_grep('/^once/', $all)), "\n", implode("\n", preg_grep('/^always/', $all)), "\n";
show('dead jobs', count($queue->jobs(state: 'dead')));
?>
--EXPECT--
exit code: 0
once attempts_exhausted {"invoice":7}
once attempts_exhausted {"invoice":7}
always attempts_exhausted {"invoice":8} null
always attempts_exhausted {"invoice":8} null
always attempts_exhausted null the payload is omitted because it may have crashed an earlier attempt
dead jobs: 2
