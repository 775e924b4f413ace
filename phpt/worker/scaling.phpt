--TEST--
The options weights and maxProcesses (rules W1, W3)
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
$worker = new Worker($queue);
$worker->handle('note', fn (Job $job) => record($dsn, $job->queue));
for ($i = 0; $i < 20; $i++) {
    $queue->push('note', queue: 'high');
    $queue->push('note', queue: 'low');
}
work($worker, ['high', 'low'], weights: [3, 1], prefetch: 0, maxJobs: 16);
$counts = array_count_values(ledger($dsn));
echo "high {$counts['high']}, low {$counts['low']}\n";

// Each of these jobs ends only when the other has started, which needs a second child.
$worker = new Worker($queue);
$worker->handle('meet', function () use ($dsn) {
    record($dsn, 'met');
    wait_until(fn () => count(array_keys(ledger($dsn), 'met')) === 2, 'the other job');
});
$queue->push('meet');
$queue->push('meet');
show('exit code', work($worker, maxProcesses: 2));

foreach ([['weights' => [3, 0]], ['weights' => '3,1'], ['processes' => 4, 'maxProcesses' => 2]] as $options) {
    try {
        work($worker, ...$options);
    } catch (ValueError $e) {
        echo $e->getMessage(), "\n";
    }
}
?>
--EXPECT--
high 12, low 4
exit code: 0
option "weights" must be one integer from 1 to 1000 per queue, like 3,1 (at most 64), got "0"
weights has 2 values, but the worker serves 1 queue: give one weight per queue
maxProcesses is 2, so processes must be from 1 to 2, but it is 4
