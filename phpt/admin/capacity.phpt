--TEST--
Queue capacity: QueueFull, which jobs count, and how the limit is set (rules B4, F4)
--DESCRIPTION--
36 in the output is the length of a generated job id, so it means that the push succeeded.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, QueueFull};

$queue = new Queue($dsn = store());
$queue->setCapacity('small', 3);
$queue->push('a', null, queue: 'small', tries: 1);
$queue->push('b', null, queue: 'small', delay: 60);
$queue->push('c', null, queue: 'small');
try {
    $queue->push('d', null, queue: 'small');
} catch (QueueFull $e) {
    echo "$e->queue $e->capacity $e->errorCode ", json_encode($e->isRetryable()), "\n", $e->getMessage(), "\n";
}
$queue->push('elsewhere', null, queue: 'other');

// Reserved and dead jobs count toward the capacity, but completed jobs do not. A dead job can be
// retried even if its queue is full.
$queue->reserve('small')->fail('no');
$reserved = $queue->reserve('small');
echo exception_class(fn () => $queue->push('d', null, queue: 'small')), "\n";
$reserved->done();
$id = $queue->push('d', null, queue: 'small');
echo exception_class(fn () => $queue->push('e', null, queue: 'small')), "\n";
show('retried into the full queue', $queue->retry(name: 'a'));
show('capacity', $queue->stats('small')->capacity);
show('capacity of another queue', $queue->stats('other')->capacity);

// pushMany() stores the jobs that fit.
$queue->setCapacity('bulk', 2);
$results = incomplete_push($queue, array_map(fn ($i) => ['n', $i, 'queue' => 'bulk'], range(1, 4)));
echo implode(' ', array_map(fn ($r) => is_string($r) ? 'stored' : $r::class, $results)), "\n";
$queue->setCapacity('bulk', 0);
show('length of the id', strlen($queue->push('n', 5, queue: 'bulk')));

show('capacity of bulk', $queue->stats('bulk')->capacity);
print_exception(fn () => $queue->setCapacity('small', -1));
print_exception(fn () => $queue->setCapacity('', 1));
foreach ([0.9, '5', true, null] as $invalid) {
    print_exception(fn () => $queue->setCapacity('small', $invalid)); // must not be coerced to 0 (unlimited)
}
show('capacity after the errors', $queue->stats('small')->capacity);
?>
--EXPECTF--
small 3 queue_full %s
%A"small"%A3%A
JobQueue\QueueFull
JobQueue\QueueFull
retried into the full queue: 1
capacity: 3
capacity of another queue: 0
stored stored JobQueue\QueueFull JobQueue\QueueFull
length of the id: 36
capacity of bulk: 0
ValueError: %Acapacity%A
ValueError: %Aqueue%A
TypeError: %Aint, float given
TypeError: %Aint, string given
TypeError: %Aint, bool given
TypeError: %Aint, null given
capacity after the errors: 3
