--TEST--
The administrative methods check and coerce their arguments as their signatures declare
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

use JobQueue\{Queue, State};

$queue = new Queue('memory:');
$id = $queue->push('a', queue: '7', context: ['trace_id' => 'x', 5 => 'y']);
show('names from the application', [$queue->queues(), $queue->find($id)->context]);
show('coerced arguments', count($queue->jobs(7, State::Ready, '10')));
show('skipped arguments', $queue->jobs(state: 'dead', limit: 1));
print_exception(fn () => $queue->stats());
print_exception(fn () => $queue->migrate(1));
print_exception(fn () => $queue->jobs('7', []));
print_exception(fn () => $queue->jobs('7', State::Ready, 'many'));
print_exception(fn () => $queue->limits([]));
print_exception(fn () => $queue->pause(ttl: 'long'));
print_exception(fn () => $queue->flowResult('flow~a', []));
print_exception(fn () => $queue->retry([1]));
print_exception(fn () => $queue->jobs("a\0b", 'dead'));
?>
--EXPECT--
names from the application: [["7"],{"trace_id":"x","5":"y"}]
coerced arguments: 1
skipped arguments: []
ArgumentCountError: JobQueue\Queue::stats() expects at least 1 argument, 0 given
ArgumentCountError: JobQueue\Queue::migrate() expects exactly 0 arguments, 1 given
TypeError: JobQueue\Queue::jobs(): Argument #2 ($state) must be of type ?string, array given
TypeError: JobQueue\Queue::jobs(): Argument #3 ($limit) must be of type int, string given
TypeError: JobQueue\Queue::limits(): Argument #1 ($queue) must be of type ?string, array given
TypeError: JobQueue\Queue::pause(): Argument #2 ($ttl) must be of type float, string given
TypeError: JobQueue\Queue::flowResult(): Argument #2 ($key) must be of type string|int|null, array given
TypeError: ids: expected a list of strings without NUL bytes, got an element of type int
ValueError: JobQueue\Queue::jobs(): Argument #1 ($queue) must not contain any null bytes
