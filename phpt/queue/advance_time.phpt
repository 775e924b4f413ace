--TEST--
advanceTime() makes delayed jobs of a memory store ready, and is rejected by other stores
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\QueueInternals;
use JobQueue\Queue;

$queue = new Queue('memory:');
$id = $queue->push('a', delay: 3600);
foreach ([1800, 1800.5] as $seconds) {
    QueueInternals::advanceTime($queue, $seconds);
    echo $queue->find($id)->state->value, "\n";
}
print_exception(fn () => QueueInternals::advanceTime($queue, -1));
print_exception(fn () => QueueInternals::advanceTime((new Queue(store())), 1));
?>
--EXPECTF--
delayed
ready
ValueError: seconds must be a number of seconds, 0 or more
JobQueue\QueueException: %smemory%S
