--TEST--
retryOn retries only the listed exceptions and their subclasses (rule E2)
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
use JobQueue\{Queue, RetryAfter, Worker};

$queue = new Queue('memory:');
$errors = [
    'subclass' => new OverflowException(),
    'unlisted' => new LogicException(),
    'in dontRetry' => new RangeException(),
    'RetryAfter' => new RetryAfter(60),
];
$worker = new Worker($queue, processes: 0, dontRetry: [RangeException::class]);
$worker->handle('throw', fn ($job, $key) => throw $errors[$key], retryOn: [OverflowException::class, RangeException::class]);
$worker->handle('base', fn () => throw $errors['subclass'], retryOn: [RuntimeException::class]);
foreach (array_keys($errors) as $key) {
    $id = $queue->push($key === 'subclass' ? 'base' : 'throw', $key);
    $worker->runNext();
    echo "$key: ", $queue->find($id)->state->value, "\n";
}
?>
--EXPECT--
subclass: delayed
unlisted: dead
in dontRetry: dead
RetryAfter: delayed
