--TEST--
A DateInterval is accepted as a duration
--EXTENSIONS--
jobqueue
--FILE--
<?php
declare(strict_types=1);
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\QueueInternals;
use JobQueue\{Job, Queue, RetryAfter, Worker};

$day = new DateInterval('P1D');
$queue = new Queue('memory:');
$worker = (new Worker($queue, processes: 0))->handle('nap', fn (Job $job) => $job->sleep('nap', $day));
$id = $queue->push('nap', delay: $day, timeout: $day, backoff: [$day], expires: new DateInterval('P1M'), track: true);
$info = $queue->find($id);
echo $info->availableAt->getTimestamp() - $info->enqueuedAt->getTimestamp(), "\n";

QueueInternals::advanceTime($queue, $day);
$queue->reserve(lease: $day)->release($day);
foreach (['released', 'sleeping', 'woken'] as $phase) {
    while ($worker->runNext());
    echo "$phase: {$queue->find($id)->state->value}\n";
    QueueInternals::advanceTime($queue, $day);
}
echo (new RetryAfter(DateInterval::createFromDateString('1500 milliseconds')))->seconds, "\n";
print_exception(fn () => $queue->pause(ttl: DateInterval::createFromDateString('1 hour ago')));
print_exception(fn () => $queue->push('nap', at: $day));
?>
--EXPECT--
86400
released: delayed
sleeping: delayed
woken: done
1.5
ValueError: ttl must be a number of seconds, 0 or more
TypeError: at: expected a time, got a DateInterval; use delay
