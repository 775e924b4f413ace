--TEST--
Options of the wrong type are rejected with the option name, the expected type and the given value (rule G1)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

$queue = new Queue('memory:');
foreach ([['track' => 'no'], ['track' => 1], ['id' => 'x', 'idempotent' => 'yes'], ['unique' => 'x', 'onDuplicate' => 3], ['expires' => [1]], ['retryUntil' => true]] as $options) {
    print_exception(fn () => $queue->push('never', null, ...$options));
}
$results = incomplete_push($queue, [['never', null, 'track' => 'no'], ['never', null, 'unique' => 5], ['stored', null, 'track' => true]]);
echo implode("\n", array_map(fn ($r) => is_string($r) ? 'stored' : $r->getMessage(), $results)), "\n";

foreach ([['once' => 'no'], ['stopWhenEmpty' => 0], ['name' => 5], ['processes' => true], ['dontRetry' => 5], ['prefetch' => 'many']] as $options) {
    print_exception(fn () => new Worker($queue, ...$options));
}
foreach ([['migrate' => 'no'], ['prefix' => 5]] as $options) {
    print_exception(fn () => new Queue('sqlite:never.db', $options));
}

// Numbers may be strings, because they often come from the environment.
new Worker($queue, tries: '5', prefetch: 'auto', once: true, dontRetry: ['App\\NoStock']);
show('ready', $queue->stats('default')->ready);
?>
--EXPECT--
TypeError: track: expected true or false, got string
TypeError: track: expected true or false, got int
TypeError: idempotent: expected true or false, got string
TypeError: onDuplicate: expected a string, got int
TypeError: expires: expected a number, a string or a time, got array
TypeError: retryUntil: expected a number, a string or a time, got bool
track: expected true or false, got string
unique: expected a string, got int
stored
TypeError: once: expected true or false, got string
TypeError: stopWhenEmpty: expected true or false, got int
TypeError: name: expected a string, got int
TypeError: processes: expected a number, got bool
TypeError: dontRetry: expected a string or a list of strings, got int
ValueError: option "prefetch" must be auto, or 0 to 100000 (0 = none), got "many"
TypeError: migrate: expected true or false, got string
TypeError: prefix: expected a string, got int
ready: 1
