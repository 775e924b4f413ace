--TEST--
A guarded push is stored only if the guard is true (rule B7)
--DESCRIPTION--
A guard is a Lua script that Redis checks atomically with the push.
36 in the output is the length of a generated job id, so it means that the push succeeded.
--EXTENSIONS--
jobqueue
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('redis');
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{GuardFailed, Queue};

$queue = new Queue($dsn = store());
$exceedsFive = fn (int $n) => ['return tonumber(ARGV[1]) > tonumber(ARGV[2])', [$n, 5]];
show('length of the id', strlen($queue->push('a', null, guard: $exceedsFive(6))));
try {
    $queue->push('b', null, guard: $exceedsFive(5));
} catch (GuardFailed $e) {
    echo $e->errorCode, "\n";
}
$results = incomplete_push($queue, [['c', 1, 'guard' => $exceedsFive(1)], ['d', 2, 'guard' => $exceedsFive(9)], ['e', 3]]);
echo implode(' ', array_map(fn ($r) => is_string($r) ? 'stored' : $r::class, $results)), ' ', $queue->stats('default')->ready, "\n";

// A plain string is a statement without parameters.
$plain = fn (int $result) => "return $result";
echo strlen($queue->push('t', null, queue: 'text', guard: $plain(1))), ' ', exception_class(fn () => $queue->push('t', null, queue: 'text', guard: $plain(0))), "\n";

// Malformed guards, and a guard that the store cannot execute.
foreach ([5, [], [1], ['return 1', 2], ['return 1', [], 3], ['return 1', [[]]], ['return 1', [new stdClass()]]] as $guard) {
    print_exception(fn () => $queue->push('f', null, guard: $guard));
}
echo exception_class(fn () => $queue->push('g', null, guard: ['this is not Lua'])), ' ', $queue->stats('default')->ready, "\n";
?>
--EXPECTF--
length of the id: 36
guard_failed
JobQueue\GuardFailed stored stored 3
36 JobQueue\GuardFailed
ValueError: guard: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
ValueError: guard: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
ValueError: guard: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
ValueError: guard: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
ValueError: guard: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
ValueError: guard: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
ValueError: guard: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
ValueError 3
