--TEST--
pushMany: results in order, invalid items fail individually, generators in constant memory (rule B3)
--DESCRIPTION--
36 in the output is the length of a generated job id, so it means that the push succeeded.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, QueueException, PayloadException};

$queue = new Queue(store('?synchronous=normal'));
$results = incomplete_push($queue, [
    ['a', 1], ['b', fn () => 1], ['c', 3, 'queue' => 'other', 'priority' => 2, 'retryUntil' => 60], ['d', 4, 'id' => 'twice'], ['e', 5, 'id' => 'twice'],
    ['f', 6, 'prio' => 1], ['f', 6, 'tries' => -1], 'g', [5], ['h', 1, 2, 3], ['u', 1, 'unique' => 5], ['v', 1, 'guard' => ''], ['i', null, 'context' => ['t' => 'x']],
]);
foreach ($results as $i => $result) {
    echo $i, ' ', is_string($result) ? 'id of length ' . strlen($result) : get_class($result) . ' ' . ($result->errorCode ?? '-'), "\n";
}
show('given id', $results[3]);
show('id of the duplicate', $results[4]->id);
show('context', $queue->find($results[12])->context);
show('priority', $queue->find($results[2])->priority);

$before = memory_get_usage();
$chunks = $largest = $count = 0;
$returned = $queue->pushMany((function () {
    for ($i = 0; $i < 20000; $i++) {
        yield ['bulk', ['i' => $i], 'queue' => 'bulk'];
    }
})(), function (array $chunk) use (&$chunks, &$largest, &$count) {
    $chunks++;
    $largest = max($largest, count($chunk));
    $count += count(array_filter($chunk, 'is_string'));
});
show('returned with a callback', $returned);
show('ids passed to the callback', $count);
show('chunks have at most 500 jobs', $largest <= 500);
show('at least 40 chunks', $chunks >= 40);
show('memory is bounded', memory_get_usage() - $before < 200000);
show('ready', $queue->stats('bulk')->ready);

// A generator's exception propagates after the jobs that it yielded are stored.
print_exception(fn () => $queue->pushMany((function () {
    yield ['x', 1, 'queue' => 'broken'];
    yield ['x', 2, 'queue' => 'broken'];
    throw new DomainException('no more');
})()));
show('stored before the generator threw', $queue->stats('broken')->ready);
print_exception(fn () => $queue->pushMany([['x', 1, 'queue' => 'listener']], fn () => throw new DomainException('chunk')));
show('stored before the callback threw', $queue->stats('listener')->ready);
show('result of an empty list', $queue->pushMany([]));

// push() and pushMany() report the same mistake with the same exception.
foreach ([['prio' => 1], ['tries' => -1], ['guard' => '']] as $options) {
    try {
        $queue->push('same', null, ...$options);
    } catch (Throwable $e) {
        $fromBulk = incomplete_push($queue, [['same', null] + $options])[0];
        show('same exception', $fromBulk::class === $e::class && $fromBulk->getMessage() === $e->getMessage());
    }
}
// An item that is not a job fails the whole call. Earlier items are stored.
foreach ([array_fill(0, 20000, ['name' => 'x', 'payload' => 1]), [5], [null], [[]], [['x', 1, 'queue' => 'first'], 5]] as $jobs) {
    print_exception(fn () => $queue->pushMany($jobs));
}
print_exception(fn () => $queue->pushMany([new stdClass()]));
show('stored before the invalid item', $queue->stats('first')->ready);
?>
--EXPECT--
0 id of length 36
1 JobQueue\PayloadException payload
2 id of length 36
3 id of length 5
4 JobQueue\DuplicateJob duplicate
5 ValueError -
6 ValueError -
7 id of length 36
8 TypeError -
9 ValueError -
10 TypeError -
11 ValueError -
12 id of length 36
given id: "twice"
id of the duplicate: "twice"
context: {"t":"x"}
priority: 2
returned with a callback: []
ids passed to the callback: 20000
chunks have at most 500 jobs: true
at least 40 chunks: true
memory is bounded: true
ready: 20000
DomainException: no more
stored before the generator threw: 2
DomainException: chunk
stored before the callback threw: 1
result of an empty list: []
same exception: true
same exception: true
same exception: true
TypeError: jobs: expected [name, payload, option => value, ...] or a job object, got an array without a name
TypeError: jobs: expected [name, payload, option => value, ...] or a job object, got int
TypeError: jobs: expected [name, payload, option => value, ...] or a job object, got null
TypeError: jobs: expected [name, payload, option => value, ...] or a job object, got an array without a name
TypeError: jobs: expected [name, payload, option => value, ...] or a job object, got int
ValueError: class stdClass is not a job class: it lacks the attribute #[JobQueue\AsJob]
stored before the invalid item: 1
