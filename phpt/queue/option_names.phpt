--TEST--
Options: unknown names are always rejected, a list is not a number, and a past date means now (rules B9, G1, G6)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

$queue = new Queue(store());
foreach ([null, [], new stdClass] as $value) {
    print_exception(fn () => $queue->push('x', dealy: $value));
    print_exception(fn () => $queue->push('x', processes: $value));
    print_exception(fn () => new Worker($queue, retry_until: $value));
    print_exception(fn () => (new Worker($queue))->handle('x', fn () => 1, lease: $value));
    print_exception(fn () => new Queue('memory:', ['delay' => $value]));
}
print_exception(fn () => $queue->push('x', null, ...['expires' . "\0" => 5]));
print_exception(fn () => $queue->push('x', 1, trys: 2));
print_exception(fn () => new Worker($queue, processes: [2]));
show('results', count($queue->pushMany([['x', 1, 'tries' => null]])));
foreach ([['x', 1, "delay\0x" => 5], ['x', 1, 'tracked' => null], ['x', 1, 'delay' => [5]]] as $item) {
    echo incomplete_push($queue, [$item])[0]->getMessage(), "\n";
}
foreach (['0000-01-01', '-0044-03-15', '1969-12-31'] as $past) {
    echo $queue->find($queue->push('x', at: new DateTimeImmutable($past)))->state->value, "\n";
}
print_exception(fn () => $queue->push('x', at: new DateTimeImmutable('@253402300800')));
?>
--EXPECT--
ValueError: unknown option "dealy", did you mean "delay"?
ValueError: option "processes" belongs to the worker, not to push
ValueError: option "retryUntil" belongs to push, not to the worker
ValueError: option "lease" belongs to the worker, not to the handler
ValueError: option "delay" belongs to push, not to the connection
ValueError: unknown option "dealy", did you mean "delay"?
ValueError: option "processes" belongs to the worker, not to push
ValueError: option "retryUntil" belongs to push, not to the worker
ValueError: option "lease" belongs to the worker, not to the handler
ValueError: option "delay" belongs to push, not to the connection
ValueError: unknown option "dealy", did you mean "delay"?
ValueError: option "processes" belongs to the worker, not to push
ValueError: option "retryUntil" belongs to push, not to the worker
ValueError: option "lease" belongs to the worker, not to the handler
ValueError: option "delay" belongs to push, not to the connection
ValueError: an option name must not contain a NUL byte
ValueError: unknown option "trys", did you mean "tries"?
TypeError: processes: expected a number, got array
results: 1
an option name must not contain a NUL byte
unknown option "tracked", did you mean "track"?
delay: expected a number, got array
ready
ready
ready
ValueError: at: the year must be 9999 or earlier
