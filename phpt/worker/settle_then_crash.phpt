--TEST--
delete(), release() and fail() still apply when the child dies afterwards
--DESCRIPTION--
work() runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
posix
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, tries: 1);
$worker->handle('settle', function (Job $job, array $call) {
    $job->{$call[0]}(...$call[1]);
    posix_kill(getmypid(), 9);
});
$deleted = $queue->push('settle', ['delete', []]);
$released = $queue->push('settle', ['release', [600]]);
$failed = $queue->push('settle', ['fail', ['no']]);
work($worker);
show('deleted job', $queue->find($deleted));
show('state of the released job', $queue->find($released)->state);
show('reason of the failed job', $queue->find($failed)->reason);
show('error of the failed job', $queue->find($failed)->lastError['message']);
?>
--EXPECTF--
error: a child died after settling job %s: killed by signal 9 (SIGKILL)
error: a child died after settling job %s: killed by signal 9 (SIGKILL)
error: a child died after settling job %s: killed by signal 9 (SIGKILL)
deleted job: null
state of the released job: \JobQueue\State::Delayed
reason of the failed job: "failed_by_handler"
error of the failed job: "no"
