--TEST--
The exception classes: hierarchy, fields, RetryAfter
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

foreach (['StoreException', 'OutcomeUnknown', 'DuplicateJob', 'QueueFull', 'GuardFailed', 'JobDead', 'WaitTimeout', 'ActionIncomplete', 'PushIncomplete', 'LeaseLost', 'PayloadException', 'NotFound', 'JobTimeout', 'JobStop', 'RetryAfter', 'UncommittedTransaction', 'SignalTimedOut', 'StepFailed', 'ChildFailed', 'InvalidStepValue'] as $name) {
    $class = "JobQueue\\$name";
    echo $name, ' ', is_subclass_of($class, JobQueue\QueueException::class) && is_subclass_of($class, RuntimeException::class)
        && is_subclass_of($class, JobQueue\ExceptionInterface::class) ? 'ok' : 'no', "\n";
}
$e = new JobQueue\RetryAfter(2.5, 'later', new Exception('why'));
show('seconds', $e->seconds);
show('message', $e->getMessage());
show('previous message', $e->getPrevious()->getMessage());
show('error code', $e->errorCode);
show('retryable', $e->isRetryable());
foreach ([-1, NAN, INF] as $bad) {
    print_exception(fn () => new JobQueue\RetryAfter($bad));
}
show('NotRetryable exists', interface_exists(JobQueue\NotRetryable::class));
foreach (['Queue', 'Worker', 'Job', 'JobInfo', 'Stats', 'Event', 'BigInt', 'Bytes', 'AsJob', 'Console'] as $name) {
    if (!(new ReflectionClass("JobQueue\\$name"))->isFinal()) echo "$name is not final\n";
}
echo implode(' ', array_map(fn ($case) => $case->value, JobQueue\State::cases())), "\n";

echo (new ReflectionClass(JobQueue\AsJob::class))->getAttributes()[0]->newInstance()->flags === Attribute::TARGET_CLASS ? 'classes' : 'anything', "\n";
#[JobQueue\AsJob('x', queue: 'q', backoff: [1, 2], unique: 'id')]
class Fine {}
$fine = (new ReflectionClass('Fine'))->getAttributes()[0]->newInstance();
show('name', $fine->name);
show('queue', $fine->queue);
show('tries', $fine->tries);
show('backoff', $fine->backoff);
show('version', $fine->version);
show('unique', $fine->unique);
print_exception(fn () => new JobQueue\AsJob('x', timeout: 'abc'));
?>
--EXPECT--
StoreException ok
OutcomeUnknown ok
DuplicateJob ok
QueueFull ok
GuardFailed ok
JobDead ok
WaitTimeout ok
ActionIncomplete ok
PushIncomplete ok
LeaseLost ok
PayloadException ok
NotFound ok
JobTimeout ok
JobStop ok
RetryAfter ok
UncommittedTransaction ok
SignalTimedOut ok
StepFailed ok
ChildFailed ok
InvalidStepValue ok
seconds: 2.5
message: "later"
previous message: "why"
error code: "retry_after"
retryable: false
ValueError: seconds must be a number of seconds, 0 or more
ValueError: seconds must be a number of seconds, 0 or more
ValueError: seconds must be a number of seconds up to 1e12, got inf
NotRetryable exists: true
ready delayed blocked reserved done dead
classes
name: "x"
queue: "q"
tries: null
backoff: [1,2]
version: 1
unique: "id"
TypeError: Cannot assign string to property JobQueue\AsJob::$timeout of type int|float|null
