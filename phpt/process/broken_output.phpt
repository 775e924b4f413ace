--TEST--
A handler keeps running when its output has no reader (rule D7)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 1, tries: 1);
$worker->handle('breaks', function () use ($dsn) {
    fclose(STDOUT);
    echo "discarded output\n";
    record($dsn, 'continued after the write failed');
});
$worker->handle('prints', function () use ($dsn) {
    print "output works again in the next job\n";
    record($dsn, 'the next job ran');
});
$queue->push('breaks');
$queue->push('prints');
show('exit code', work($worker));
echo implode("\n", ledger($dsn)), "\n";
show('dead', count($queue->jobs(state: 'dead')));
show('ignore_user_abort', ini_get('ignore_user_abort'));
?>
--EXPECT--
output works again in the next job
exit code: 0
continued after the write failed
the next job ran
dead: 0
ignore_user_abort: "0"
