--TEST--
A step whose function releases the job is not stored, and runs again
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0);
$worker->handle('order', function (Job $job) {
    try {
        show('charge', $job->step('charge', fn () => $job->deliveries === 1 ? $job->release() : 'ch_1'));
    } catch (Throwable $e) {
        echo $e->getMessage(), "\n";
    }
});
$queue->push('order');
work($worker);
?>
--EXPECT--
charge: "ch_1"
