--TEST--
A listener of child.started or looping that throws is repeated before any job starts (rule M2)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue(store());
foreach ([[0, 'child.started'], [1, 'child.started'], [1, 'looping']] as [$processes, $event]) {
    [$calls, $starts] = [0, 0];
    $queue->push('job');
    $worker = (new Worker($queue, processes: $processes, tries: 1))
        ->on('child.started', function () use (&$starts) { $starts++; })
        ->on($event, function () use (&$calls) { $calls++ || throw new Exception('down'); })
        ->handle('job', function (Job $job) use (&$calls, &$starts, &$worker) {
            wait_until($worker->ready(...), 'readiness');
            echo "attempt $job->attempt, $starts start, repeated: ", json_encode($calls > 1), "\n";
        });
    work($worker);
}
$worker = (new Worker($queue))->handle('job', fn () => null)->on('child.started', fn () => throw new Exception('down'));
print_exception($worker->runNext(...));
?>
--EXPECTF--
error: cannot start jobs, retrying: Exception: down
%Srecovered after %f s; starting jobs again
attempt 1, 1 start, repeated: true
error: cannot start jobs, retrying: Exception: down
%Aattempt 1, 1 start, repeated: true
%Aerror: cannot start jobs, retrying: Exception: down
%Aattempt 1, 1 start, repeated: true
%Acannot start a job: Exception: down
