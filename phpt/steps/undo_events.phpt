--TEST--
A job that is undone has one failure in its events and its history
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0, tries: 1);
$worker->handle('order', function (Job $job, bool $fails) {
    $job->step('charge', fn () => 1, undo: fn () => print "refund\n");
    $fails ? $job->fail('no stock') : $job->waitFor('approved', 0);
});
$worker->on('job.exception', fn ($event) => print $event->data['exception']::class . "\n");
foreach ([false, true] as $fails) {
    $id = $queue->push('order', $fails);
    work($worker);
    show('history', array_column($queue->find($id)->history, 'outcome'));
}
?>
--EXPECT--
refund
JobQueue\JobUndone
history: ["failed"]
refund
JobQueue\JobUndone
history: ["failed"]
