--TEST--
Sleeps and waits suspend the job without a try, even if the handler catches the exception
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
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
$queue->advanceTime(60);
work($worker);
$queue->signal($id, 'never', 'too late');
$queue->signal($id, 'late');
work($worker);

echo "-- caught by the handler and by middleware\n";
$worker = new Worker($queue, processes: 0, tries: 1);
$worker->on('job.exception', fn () => print "job.exception\n");
$worker->middleware(function (Job $job, mixed $payload, callable $next) {
    try {
        $next();
    } catch (Throwable $e) {
        throw new RuntimeException('wrapped', previous: $e);
    }
});
$worker->handle('catches', function (Job $job, string $then) {
    try {
        $job->sleep('pause', 60);
    } catch (Throwable $e) {
        show('next step', exception_class(fn () => $job->step('next', fn () => print "must not run\n")));
        match ($then) {
            'return' => null,
            'fail' => $job->fail($e),
            'delete' => $job->delete(),
            'throw' => throw $e,
        };
    }
});
foreach (['return', 'fail', 'delete', 'throw'] as $then) {
    $id = $queue->push('catches', $then);
    work($worker);
    show($then, job_summary($queue->find($id)));
}

echo "-- reserve()\n";
$id = $queue->push('manual', queue: 'manual');
$job = $queue->reserve('manual');
print_exception(fn () => $job->sleep('pause', 60));
$job->release();
show('after release()', job_summary($queue->find($id)));
$queue->advanceTime(60);
$job = $queue->reserve('manual');
$job->sleep('pause', 60);
show('attempt', $job->attempt);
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
-- caught by the handler and by middleware
next step: "JobQueue\\Suspended"
return: "catches delayed - no history failures=0 crashes=0 releases=0"
next step: "JobQueue\\Suspended"
fail: "catches delayed - no history failures=0 crashes=0 releases=0"
next step: "JobQueue\\Suspended"
delete: "catches delayed - no history failures=0 crashes=0 releases=0"
next step: "JobQueue\\Suspended"
throw: "catches delayed - no history failures=0 crashes=0 releases=0"
-- reserve()
JobQueue\Suspended: the job is suspended at step "pause"; let this exception pass
after release(): "manual delayed - no history failures=0 crashes=0 releases=0"
attempt: 1
