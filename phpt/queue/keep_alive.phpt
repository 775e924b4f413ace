--TEST--
Job::keepAlive: reservations outlive their lease, share one thread, and expire once the object is gone (rule G8)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Queue;

$threads = fn () => count(glob('/proc/self/task/*'));
$queue = new Queue($dsn = store());
$other = new Queue($dsn);
$before = $threads();

$kept = [];
for ($i = 0; $i < 20; $i++) {
    $queue->push('kept');
    $kept[] = $job = $queue->reserve(lease: 3);
    $job->keepAlive();
}
echo 'extra threads: ', $threads() - $before, "\n";

// This lease is the last to expire, so its rescue shows that the others were renewed.
$queue->push('dropped');
$job = $queue->reserve(lease: 3);
$job->keepAlive();
unset($job);
wait_until(function () use ($other, &$rescued) { return $rescued = $other->reserve(); }, 'a lease to expire');
echo "rescued: $rescued->name\n";
$rescued->done();

foreach ($kept as $job) {
    $job->done();
}
wait_until(fn () => $threads() === $before, 'the thread to end');
echo 'still reserved: ', $queue->stats('default')->reserved, "\n";
?>
--EXPECT--
extra threads: 1
rescued: dropped
still reserved: 0
