--TEST--
olderThan and newerThan accept a date and time (rule F7)
--EXTENSIONS--
jobqueue
--FILE--
<?php
$queue = new JobQueue\Queue('memory:');
$queue->push('mail');
$past = new DateTime('-1 hour', new DateTimeZone('Asia/Tokyo'));
$future = new DateTimeImmutable('+1 hour', new DateTimeZone('America/Lima'));
echo 'before: ', count($queue->jobs(olderThan: $past)), "\n";
echo 'after: ', count($queue->jobs(newerThan: $future)), "\n";
echo 'between: ', $queue->cancel(newerThan: $past, olderThan: $future), "\n";
?>
--EXPECT--
before: 0
after: 0
between: 1
