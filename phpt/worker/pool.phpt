--TEST--
A pool runs every job exactly once; options, queues, counters, exit code (rules B1, C1, G2, G3, J1)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker, State};

$dsn = store('?synchronous=normal');
$queue = new Queue($dsn);
$ids = $queue->pushMany((function () {
    for ($i = 0; $i < 300; $i++) {
        yield ['count', $i, 'queue' => $i % 3 ? 'low' : 'high'];
    }
})());
$queue->push('count', 'later', queue: 'low', delay: 60);
$worker = new Worker($queue, processes: 2);
$same = $worker->handle('count', function (JobQueue\Job $job, int $n) use ($dsn) {
    record($dsn, "$job->id $n $job->attempt $job->deliveries " . getmypid());
});
show('handle() returns the worker', $same === $worker);
show('exit code', work($worker, 'high,low'));
$seen = array_map(fn ($line) => explode(' ', $line), ledger($dsn));
show('runs', count($seen));
show('distinct jobs', count(array_unique(array_column($seen, 0))));
show('jobs that did not run', array_diff($ids, array_column($seen, 0)));
show('attempt numbers', array_unique(array_column($seen, 2)));
show('a job ran in the master', in_array((string) getmypid(), array_column($seen, 4), true));
show('delayed', $queue->stats('low')->delayed);
show('backlog', $queue->stats('low')->backlog);
show('done', $worker->counters()['done']);
show('id is HOST:PID:SUFFIX', (bool) preg_match('/^[^:]+:\d+:\w+$/', $worker->id()));
show('ready after the run', $worker->ready());

// maxJobs and once limit the number of jobs.
foreach (range(1, 10) as $i) {
    $queue->push('count', $i, queue: 'limited');
}
show('exit code with maxJobs', work($worker, 'limited', maxJobs: 3));
show('ready', $queue->stats('limited')->ready);
show('exit code with once', work($worker, ['limited'], once: true, processes: 1));
show('ready', $queue->stats('limited')->ready);
show('exit code with once and no job', work($worker, 'nothing', once: true));
foreach ([fn () => $worker->run(process: 1), fn () => $worker->run(processes: -1), fn () => $worker->run(timeout: 'soon'), fn () => new Worker($queue, lease: 0),
    fn () => new Worker($queue, delay: 1), fn () => $worker->run([1]), fn () => new Worker($queue, 5), fn () => new Worker(processes: 2)] as $call) {
    echo exception_class($call), "\n";
}
?>
--EXPECT--
handle() returns the worker: true
exit code: 0
runs: 300
distinct jobs: 300
jobs that did not run: []
attempt numbers: ["1"]
a job ran in the master: false
delayed: 1
backlog: 1
done: 300
id is HOST:PID:SUFFIX: true
ready after the run: false
exit code with maxJobs: 0
ready: 7
exit code with once: 0
ready: 6
exit code with once and no job: 0
ValueError
ValueError
ValueError
ValueError
ValueError
TypeError
ArgumentCountError
ArgumentCountError
