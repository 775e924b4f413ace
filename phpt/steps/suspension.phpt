--TEST--
Sleeps and waits suspend the job without a try, and no catch block sees that
--EXTENSIONS--
jobqueue
--INI--
error_reporting=E_ALL & ~E_DEPRECATED
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\JobInternals;
use JobQueue\Internal\QueueInternals;
use JobQueue\{Event, Job, Queue, SignalTimedOut, Worker};

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0, tries: 1);
foreach (['job.processed', 'job.released', 'job.suspended', 'job.exception'] as $name) {
    $worker->on($name, fn (Event $event) => print "event: $event->name\n");
}
$worker->handle('waits', function (Job $job) {
    $job->defer(fn () => show('cleanup, suspended', $job->isSuspended()));
    show('early signal', $job->waitFor('early'));
    try {
        $job->waitFor('never', timeout: 60);
    } catch (SignalTimedOut $e) {
        show('timeout', $e->getMessage());
    }
    show('late signal', $job->waitFor('late'));
});
$id = $queue->push('waits');
$queue->signal($id, 'early', ['by' => 'Ada']);
work($worker);
QueueInternals::advanceTime($queue, 60);
work($worker);
$queue->signal($id, 'never', 'too late');
$queue->signal($id, 'late');
work($worker);

echo "-- catch and finally in the handler and in middleware\n";
$worker = new Worker($queue, processes: 0, tries: 1);
$worker->on('job.exception', fn () => print "job.exception\n");
$worker->middleware(function (Job $job, mixed $payload, callable $next) {
    try {
        $next();
    } catch (Throwable) {
        echo "must not be caught\n";
    } finally {
        echo 'finally, ';
    }
});
$worker->handle('catches', function (Job $job, string $then) {
    try {
        $sleep = fn () => $job->sleep('pause', 60);
        $then === 'fiber' ? (new Fiber($sleep))->start() : array_map($sleep, [1]);
        echo "must not continue\n";
    } catch (Throwable) {
        echo "must not be caught\n";
    } finally {
        if ($then === 'return') {
            return; // deprecated since PHP 8.6, but it still discards what was thrown
        }
        match ($then) {
            'fail' => $job->fail('no'),
            'delete' => $job->delete(),
            'step' => $job->step('next', fn () => print "must not run\n"),
            'fiber' => null,
        };
    }
});
foreach (['return', 'fail', 'delete', 'step', 'fiber'] as $then) {
    $id = $queue->push('catches', $then);
    work($worker);
    show($then, job_summary($queue->find($id)));
}

echo "-- reserve()\n";
$id = $queue->push('manual', queue: 'manual');
$job = $queue->reserve('manual');
show('returns', JobInternals::untilSuspended($job, fn () => 7));
print_exception(fn () => JobInternals::untilSuspended($job, fn () => throw new Exception('passes')));
show('suspends', [JobInternals::untilSuspended($job, fn () => $job->sleep('pause', 60)), $job->isSuspended()]);
$job->release();
show('after release()', job_summary($queue->find($id)));
QueueInternals::advanceTime($queue, 60);
$job = $queue->reserve('manual');
$job->sleep('pause', 60);
show('attempt', $job->attempt);
$queue->signal($id, 'no', 1, key: 'event');
$queue->signal($id, 'no', 2, key: 'event');
show('any', $job->waitForAny(['yes', 'no']));
print_exception(fn () => $job->waitForAny(['yes', 'no'], timeout: 0));
print_exception(fn () => $job->sleep('outside', 60));
?>
--EXPECTF--
early signal: {"by":"Ada"}
event: job.suspended
cleanup, suspended: true
early signal: {"by":"Ada"}
timeout: "the signal \"never\" did not arrive in time"
event: job.suspended
cleanup, suspended: true
early signal: {"by":"Ada"}
timeout: "the signal \"never\" did not arrive in time"
late signal: null
event: job.processed
cleanup, suspended: false
-- catch and finally in the handler and in middleware
finally, return: "catches delayed - no history failures=0 crashes=0 releases=0"
finally, fail: "catches delayed - no history failures=0 crashes=0 releases=0"
finally, delete: "catches delayed - no history failures=0 crashes=0 releases=0"
finally, step: "catches delayed - no history failures=0 crashes=0 releases=0"
finally, fiber: "catches delayed - no history failures=0 crashes=0 releases=0"
-- reserve()
returns: 7
Exception: passes
suspends: [null,true]
after release(): "manual delayed - no history failures=0 crashes=0 releases=0"
attempt: 1
any: ["no",1]
JobQueue\SignalTimedOut: the signal "yes" and its alternatives did not arrive in time
LogicException: step "outside" has ended the job's run; outside a handler, catch this and call release() if isSuspended()
