--TEST--
An option of another queue, or one in the wrong place, gets a hint (rule B9)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

$queue = new JobQueue\Queue('memory:');
print_exception(fn () => $queue->push('x', debounce: 5));
print_exception(fn () => $queue->push('x', retries: 2));
print_exception(fn () => new JobQueue\Worker($queue, queues: ['mail']));
?>
--EXPECT--
ValueError: unknown option "debounce"; give the push a unique key, a delay and the value "replace" for onDuplicate
ValueError: unknown option "retries"; count the first attempt too, and use tries
ValueError: unknown option "queues"; pass a worker's queues to run(), and choose the queue of a job with queue
