--TEST--
reschedule() gives waiting jobs another priority or time, and rejects invalid values (rule F14)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Queue;

define('NEW_YEAR', gmmktime(0, 0, 0, 1, 1, (int) gmdate('Y') + 2));
$queue = new Queue(store());
$queue->push('backlog');
$id = $queue->push('urgent', id: 'urgent');
$describe = function () use ($queue, $id): void {
    $job = $queue->find($id);
    echo $job->state->value, ' ', $job->priority, ' ', $job->availableAt->getTimestamp() - NEW_YEAR ?: 'at New Year', "\n";
};

show('changed', $queue->reschedule($id, at: new DateTimeImmutable('@' . NEW_YEAR)));
$describe();
$queue->reschedule([$id], delay: new DateInterval('PT1H'));
$describe();
$queue->reschedule($id, priority: 9, at: NEW_YEAR);
$describe();
$queue->reschedule($id, delay: 0);
$job = $queue->reserve();
echo $job->name, "\n";

print_exception(fn () => $queue->reschedule($id, priority: 1));
print_exception(fn () => $queue->reschedule($id));
print_exception(fn () => $queue->reschedule([], priority: 1));
print_exception(fn () => $queue->reschedule($id, priority: 10));
print_exception(fn () => $queue->reschedule($id, priority: 0.9));
print_exception(fn () => $queue->reschedule($id, at: new DateInterval('PT1H')));
$job->done();
?>
--EXPECTF--
changed: 1
delayed 0 at New Year
delayed 0 -%d
delayed 9 at New Year
urgent
JobQueue\ActionIncomplete: 0 rescheduled, 1 skipped: cannot reschedule job "urgent": it is running
ValueError: rescheduling needs priority, delay or at
ValueError: ids: the list is empty
ValueError: priority must be an integer from 0 to 9, got 10
TypeError: JobQueue\Queue::reschedule(): Argument #2 ($priority) must be of type int, float given
TypeError: JobQueue\Queue::reschedule(): Argument #4 ($at) must be of type DateTimeInterface|int|float|null, DateInterval given
