--TEST--
Queue::reserve: jobs come in priority order, the caller acknowledges them, and an expired lease prevents that (rules C1, C3, D3, O3)
--DESCRIPTION--
A job's fence is a fencing token: a number that increases with each delivery. job_summary() prints
NAME STATE REASON LAST_OUTCOME and the counters. REASON is "-" unless the job is dead.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, State};

$queue = new Queue(store());
show('reserved from an empty queue', $queue->reserve());
foreach ([['low', 0], ['high', 5], ['low2', 0]] as [$name, $priority]) {
    $queue->push($name, $name, priority: $priority, queue: 'work', context: ['k' => 'v']);
}
$job = $queue->reserve('empty,work', lease: 10);
echo "{$job->name} {$job->queue} {$job->attempt} {$job->deliveries} {$job->context['k']} {$job->payload}\n";
show('state is reserved', $queue->find($job->id)->state === State::Reserved);
show('age is not negative', $job->age() >= 0);
show('cancelled', $job->isCancelled());
show('stopping', $job->isStopping());
$job->extend();
$job->throwIfInterrupted();
$job->done();
print_exception(fn () => $job->release());
show('job after done()', $queue->find($job->id));

$job = $queue->reserve(['work']);
$job->retry(0.001, new DomainException('again'));
$info = $queue->find($job->id);
echo job_summary($info), ' ', $info->lastError['class'], ' ', $info->lastError['message'], "\n";

$job = $queue->reserve('work');
$job->fail(new LogicException('never', 0, new RuntimeException('deeper')));
echo job_summary($info = $queue->find($job->id)), "\n";
show('trace has the previous exception', str_contains($info->lastError['trace'], 'Previous: RuntimeException: deeper'));
show('location', basename($info->lastError['location']));

wait_until(fn () => ($job = $queue->reserve('work')) !== null, 'the retried job is due');
print_exception(fn () => $queue->reserve('a', -1));
print_exception(fn () => $queue->reserve([5]));
print_exception(fn () => $queue->reserve(','));
print_exception(fn () => clone $job);
print_exception(fn () => serialize($queue));
print_exception(fn () => (new ReflectionClass(JobQueue\Job::class))->newInstanceWithoutConstructor());
unset($job);

// After its lease has expired, the previous owner cannot acknowledge, release or extend the job.
$queue->push('fenced', null, queue: 'fence');
$stale = $queue->reserve('fence', lease: 1);
$fresh = null;
wait_until(function () use ($queue, &$fresh) { return $fresh = $queue->reserve('fence'); }, 'the lease to expire');
show('fence has increased', $fresh->fence > $stale->fence);
show('same job', $fresh->id === $stale->id);
foreach (['done', 'release', 'delete', 'extend'] as $method) {
    echo $method, ' ', exception_class(fn () => $stale->$method()), "\n";
}
$fresh->done();
?>
--EXPECTF--
reserved from an empty queue: null
high work 1 1 v high
state is reserved: true
age is not negative: true
cancelled: false
stopping: false
LogicException: release(): the job's outcome is already set (done)
job after done(): null
low %s - failed failures=1 crashes=0 releases=0 DomainException again
low2 dead failed_by_handler failed failures=%d crashes=0 releases=0
trace has the previous exception: true
location: "reserve.php:%d"
ValueError: lease must be a number of seconds, 0 or more
TypeError: queues: expected a list of strings without NUL bytes, got an element of type int
ValueError: queue must be 1 to 128 bytes of UTF-8 %s, got 0 bytes ""
Error: Trying to clone an uncloneable object of class JobQueue\Job
Exception: Serialization of 'JobQueue\Queue' is not allowed
ReflectionException: Class JobQueue\Job is an internal class marked as final that cannot be instantiated without invoking its constructor
fence has increased: true
same job: true
done JobQueue\LeaseLost
release JobQueue\LeaseLost
delete JobQueue\LeaseLost
extend JobQueue\LeaseLost
