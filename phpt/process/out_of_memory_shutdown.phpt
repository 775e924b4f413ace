--TEST--
Shutdown functions can report that a child has exhausted its memory limit
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--SKIPIF--
<?php if (getenv('USE_ZEND_ALLOC') === '0') die("skip memory_limit needs PHP's allocator"); ?>
--INI--
error_log=/dev/null
display_errors=0
memory_limit=64M
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

$dsn = store();
$queue = new JobQueue\Queue($dsn);
$worker = new JobQueue\Worker($queue, tries: 1);
$worker->handle('allocate', function (JobQueue\Job $job, int $bytes) use ($dsn) {
    register_shutdown_function(fn () => record($dsn, error_get_last()['message']));
    return str_repeat('x', $bytes);
});
$queue->push('allocate', 1 << 30);
work($worker);
echo implode("\n", ledger($dsn));
?>
--EXPECTF--
Allowed memory size of %d bytes exhausted%s
