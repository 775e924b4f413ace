--TEST--
The event queue.long_wait names the queue and its wait (rule N8)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Event, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$queue->push('slow');
$worker = new Worker($queue, processes: 1, longWait: 0.3);
$worker->handle('behind', fn () => null);
$worker->handle('slow', function () use ($dsn, $queue) {
    $queue->push('behind'); // Only now, because a child that has just begun is free (rule M1).
    while (!ledger($dsn)) {
        usleep(20000);
    }
});
$worker->on('queue.long_wait', function (Event $e) use ($dsn) {
    record($dsn, "queue: $e->queue, waited long enough: " . json_encode($e->data['wait'] >= 0.3));
});
show('exit code', $worker->run(output: 'quiet', stopWhenEmpty: true));
echo ledger($dsn)[0], "\n";
?>
--EXPECTF--
warning: long wait on queue "default": its next job has been waiting for %d s
%Aexit code: 0
queue: default, waited long enough: true
