--TEST--
Output: a job that closes STDOUT and STDERR does not affect later jobs (rule K8)
--DESCRIPTION--
work() runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue(store());
$worker = new Worker($queue, tries: 1);
$worker->handle('close', function (Job $job, int $processes) {
    echo 'processes ';
    fwrite(STDOUT, "$processes\n");
    fclose(STDOUT);
    fclose(STDERR);
});
foreach ([1, 0] as $processes) {
    $queue->push('close', $processes);
    $queue->push('close', $processes);
    work($worker, processes: $processes);
}
echo count($queue->jobs(state: 'dead')), " dead\n";
--EXPECT--
processes 1
processes 1
processes 0
processes 0
0 dead
