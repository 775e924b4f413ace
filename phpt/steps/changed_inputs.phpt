--TEST--
A later run may compute a negative duration, or list keyed children in another order
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\QueueInternals;
use JobQueue\{Job, Queue, Worker};

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0, tries: 1);
$now = 0;
$worker->handle('deadline', function (Job $job) use (&$now) {
    $answer = $job->waitFor('answer', timeout: 30 - $now);
    $job->sleep('until the deadline', 60 - $now);
    show('answer', $answer);
});
$queue->signal($queue->push('deadline'), 'answer', 'yes');
work($worker);
QueueInternals::advanceTime($queue, $now = 61);
work($worker);

$worker = new Worker($queue, processes: 0, tries: 1);
$worker->handle('echo', fn (Job $job, mixed $value) => $value);
$worker->handle('parent', function (Job $job) {
    $children = ['b' => ['echo', 'B'], 10 => ['echo', 'ten'], 'a' => ['echo', 'A'], 9 => ['echo', 'nine']];
    show('results', $job->callAll('all', $job->deliveries === 1 ? array_reverse($children, true) : $children));
});
$queue->push('parent');
work($worker);
?>
--EXPECT--
answer: "yes"
results: {"b":"B","10":"ten","a":"A","9":"nine"}
