--TEST--
Only a deliberate exception starts the undos (rule S17)
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, NotRetryable, Queue, StepException, Worker};

class Declined extends Exception implements NotRetryable {}

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0, backoff: 0, dontRetry: [DomainException::class], retryOn: [Exception::class]);
$worker->handle('order', function (Job $job, string $end) {
    $job->step('charge', fn () => 1, undo: fn () => print 'refunded, ');
    try {
        return match ($end) {
            'NotRetryable' => throw new Declined(),
            'dontRetry' => throw new DomainException(),
            'bug' => intdiv(1, 0),
            'invalid result' => $job->step('ship', fn () => STDIN),
            'wrapped', 'bug in catch' => $job->step('ship', fn () => throw new Exception()),
        };
    } catch (StepException $e) {
        throw new RuntimeException(previous: $end === 'wrapped' ? $e : null);
    }
}, failed: fn ($info) => print "$info->reason {$info->lastError['class']}\n");

foreach (['NotRetryable', 'dontRetry', 'wrapped', 'bug', 'bug in catch', 'invalid result'] as $end) {
    echo "$end: ";
    $queue->push('order', $end);
    work($worker);
}
?>
--EXPECT--
NotRetryable: refunded, not_retryable Declined
dontRetry: refunded, not_retryable DomainException
wrapped: refunded, attempts_exhausted RuntimeException
bug: not_retryable DivisionByZeroError
bug in catch: attempts_exhausted RuntimeException
invalid result: not_retryable JobQueue\InvalidStepValue
