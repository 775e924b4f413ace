--TEST--
A retry by filter skips an undone job unless it is to begin again (rule F4)
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{ActionIncomplete, Job, Queue, Worker};

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0, tries: 1);
$worker->handle('order', function (Job $job) {
    $job->step('charge', fn () => print "charge\n", undo: fn () => print "refund\n");
    $job->fail('no stock');
});
$queue->push('order', id: 'order-1');
work($worker);

try {
    $queue->retry(all: true);
} catch (ActionIncomplete $e) {
    show('skipped', $e->reasons);
}
work($worker);
show('retried', $queue->retry(all: true, beginAgain: true));
work($worker);
?>
--EXPECT--
charge
refund
skipped: {"order-1":"undone"}
retried: 1
charge
refund
