--TEST--
A guarded push is stored only if the guard is true (rule B7)
--DESCRIPTION--
A guard is a condition (SQL, or Lua on Redis) that the store checks atomically with the push.
36 in the output is the length of a generated job id, so it means that the push succeeded.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{GuardFailed, Queue};

$queue = new Queue($dsn = store());
$exceedsFive = fn (int $n) => statement('SELECT ? > ?', 'return tonumber(ARGV[1]) > tonumber(ARGV[2])', $n, 5);
show('length of the id', strlen($queue->push('a', null, guard: $exceedsFive(6))));
try {
    $queue->push('b', null, guard: $exceedsFive(5));
} catch (GuardFailed $e) {
    echo $e->errorCode, "\n";
}
$results = $queue->pushMany([['c', 1, 'guard' => $exceedsFive(1)], ['d', 2, 'guard' => $exceedsFive(9)], ['e', 3]]);
echo implode(' ', array_map(fn ($r) => is_string($r) ? 'stored' : $r::class, $results)), ' ', $queue->stats('default')->ready, "\n";

// A plain string is a statement without parameters.
$plain = fn (int $result) => getenv('JOBQUEUE_TEST_STORE') === 'redis' ? "return $result" : "SELECT $result";
echo strlen($queue->push('t', null, queue: 'text', guard: $plain(1))), ' ', exception_class(fn () => $queue->push('t', null, queue: 'text', guard: $plain(0))), "\n";

// Malformed guards, and a guard that the store cannot execute.
foreach ([5, [], [1], ['SELECT 1', 2], ['SELECT 1', [], 3], ['SELECT ?', [[]]], ['SELECT ?', [new stdClass()]]] as $guard) {
    print_exception(fn () => $queue->push('f', null, guard: $guard));
}
echo exception_class(fn () => $queue->push('g', null, guard: ['this is neither SQL nor Lua'])), ' ', $queue->stats('default')->ready, "\n";
?>
--EXPECTF--
length of the id: 36
guard_failed
JobQueue\GuardFailed stored stored 3
36 JobQueue\GuardFailed
TypeError: guard: expected a string or [statement, [parameter, ...]]
TypeError: guard: expected a string or [statement, [parameter, ...]]
TypeError: guard: expected a string or [statement, [parameter, ...]]
TypeError: guard: expected a string or [statement, [parameter, ...]]
TypeError: guard: expected a string or [statement, [parameter, ...]]
TypeError: guard: parameter 1: expected null, bool, int, float, string, Bytes or BigInt, got array
TypeError: guard: parameter 1: expected null, bool, int, float, string, Bytes or BigInt, got stdClass
ValueError 3
