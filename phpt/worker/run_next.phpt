--TEST--
runNext() runs one job inline without log output; exit ends the process after the job is recorded (rules D4, G2, G8)
--DESCRIPTION--
An inline worker runs jobs in the calling process instead of in child processes. job_summary()
prints NAME STATE REASON LAST_OUTCOME and the counters. REASON is "-" unless the job is dead.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

register_shutdown_function(function () use (&$dsn) {
    echo "shutdown\n", job_summary((new Queue($dsn))->find('last')), "\n";
});
$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, timeout: 0.3);
$worker->handle('ok', fn (Job $job) => print("ok $job->id " . var_export($job->remaining() <= 0.3, true) . "\n"));
$worker->handle('throws', fn () => throw new DomainException('no'));
$worker->handle('nested', function () use ($worker, $queue) {
    print_exception(fn () => $worker->runNext());
    print_exception(fn () => $worker->run());
    $inner = (new Worker($queue))->handle('inner', fn () => print("inner\n"));
    print_exception(fn () => $inner->runNext('inner'));
}, timeout: 10);
$worker->handle('keeps', function (Job $job) { $GLOBALS['kept'] = $job; });
$worker->handle('exits', fn () => exit(7));
show('ran a job from an empty queue', $worker->runNext());
$queue->push('ok', id: 'first');
show('ran a job', $worker->runNext());
show('job afterwards', $queue->find('first'));
$queue->push('throws', id: 'second');
show('ran a failing job', $worker->runNext('default'));
show('failures', $queue->find('second')->failures);
$queue->push('inner', queue: 'inner');
$queue->push('nested', queue: 'nested');
$worker->runNext('nested');
$queue->push('keeps', queue: 'kept');
$worker->runNext('kept');
print_exception(fn () => $kept->release());
print_exception(fn () => $kept->age());
show('name of a finished job', $kept->name);
$queue->push('exits', id: 'last', queue: 'exits');
$worker->runNext('exits');
echo "not reached\n";
?>
--EXPECT--
ran a job from an empty queue: false
ok first true
ran a job: true
job afterwards: null
ran a failing job: true
failures: 1
LogicException: a worker is already running in this process
LogicException: a worker is already running in this process
LogicException: a worker is already running in this process
LogicException: the attempt has ended, so this Job can no longer be used
LogicException: the attempt has ended, so this Job can no longer be used
name of a finished job: "keeps"
shutdown
exits delayed - exited failures=1 crashes=0 releases=0
