--TEST--
pushMany stores the valid jobs and then throws PushIncomplete, unless a callback takes the results (rule B3)
--EXTENSIONS--
jobqueue
pdo_sqlite
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{PushIncomplete, Queue};

$file = tempnam(sys_get_temp_dir(), 'jobqueue');
$queue = new Queue("sqlite:$file?read_timeout=0.05");
$types = fn (array $results) => array_count_values(array_map(get_debug_type(...), $results));
$jobs = array_map(fn ($i) => ['a', $i, 'priority' => $i === 3 || $i === 700 ? 10 : 0], range(0, 1199));

try {
    $queue->pushMany($jobs);
} catch (PushIncomplete $e) {
    echo $e->getMessage(), "\n";
    show('results', $types($e->results));
    show('previous is the first rejection', $e->getPrevious() === $e->results[3]);
    show('code and retryable', [$e->errorCode, $e->isRetryable()]);
}
show('ready', $queue->stats('default')->ready);

$results = [];
show('returned with a callback', $queue->pushMany($jobs, function (array $chunk) use (&$results) {
    array_push($results, ...$chunk);
}));
show('passed to the callback', $types($results));

$once = ['a', null, 'id' => 'once', 'idempotent' => true];
$unique = ['a', null, 'id' => 'owner', 'unique' => 'k'];
show('accepted duplicates', $queue->pushMany([$once, $once, $unique, ['a', null, 'unique' => 'k']]));

// Another connection locks the store after the first chunk.
$other = new PDO("sqlite:$file");
$interrupted = function () use ($other) {
    for ($i = 0; $i < 5000; $i++) {
        if ($i === 500) {
            $other->exec('BEGIN IMMEDIATE');
        }
        yield ['a', $i, 'queue' => 'interrupted'];
    }
};
try {
    $queue->pushMany($interrupted());
} catch (PushIncomplete $e) {
    echo strtok($e->getMessage(), ':'), "\n";
    show('results', $types($e->results));
    show('previous', $e->getPrevious()::class);
}
show('if no job was accepted', exception_class(fn () => $queue->pushMany([['a', fn () => 1], ['a']])));
$other->exec('ROLLBACK');
show('with a callback', exception_class(fn () => $queue->pushMany($interrupted(), fn () => null)));
$other->exec('ROLLBACK');
show('ready', $queue->stats('interrupted')->ready);
$queue->on('job.pushed', function () use ($other, &$isLocked) {
    $isLocked ??= $other->exec('BEGIN IMMEDIATE');
});
try {
    $queue->pushMany(array_fill(0, 5000, ['a']));
} catch (PushIncomplete $e) {
    show('results of an array', $types($e->results));
}
array_map(unlink(...), glob("$file*"));
?>
--EXPECTF--
2 of 1200 pushes failed, the first at index 3: %spriority%s
results: {"string":1198,"ValueError":2}
previous is the first rejection: true
code and retryable: ["incomplete",false]
ready: 1198
returned with a callback: []
passed to the callback: {"string":1198,"ValueError":2}
accepted duplicates: ["once","once","owner","owner"]
the bulk push accepted 500 jobs, and did not finish the rest
results: {"string":500,"JobQueue\\StoreException":500}
previous: "JobQueue\\StoreException"
if no job was accepted: "JobQueue\\StoreException"
with a callback: "JobQueue\\StoreException"
ready: 1000
results of an array: {"string":500,"JobQueue\\StoreException":4500}
