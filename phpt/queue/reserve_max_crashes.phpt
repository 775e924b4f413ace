--TEST--
reserve() applies the connection's maxCrashes
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

$queue = new JobQueue\Queue(store(), ['maxCrashes' => 1]);
$id = $queue->push('abandoned', tries: 0);
$job = $queue->reserve(lease: 1);
wait_until(fn () => $queue->reserve(lease: 1) || $queue->find($id)->reason, 'the lease to expire');
show('reason', $queue->find($id)->reason);
?>
--EXPECTF--
reason: "crashed"
