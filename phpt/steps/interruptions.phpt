--TEST--
A step that is killed, times out or is stopped continues from its cursor
--EXTENSIONS--
jobqueue
posix
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, JobTimeout, Queue, Step, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 1, tries: 3, backoff: 0);
$worker->handle('loop', function (Job $job, string $interruption) use ($dsn, $worker) {
    $job->step('first', fn () => record($dsn, "$interruption: first step"));
    $job->step('loop', function (Step $step) use ($job, $dsn, $worker, $interruption) {
        if ($step->cursor !== null) {
            return record($dsn, "$interruption: continues at $step->cursor in attempt $job->attempt");
        }
        $step->checkpoint(1);
        if ($interruption === 'kill') {
            posix_kill(getmypid(), 9);
        } elseif ($interruption === 'stop') {
            $worker->stop();
            wait_until($job->isStopping(...), 'the stop');
            $step->checkpoint(2);
        }
        try {
            sleep(20);
        } catch (JobTimeout) {
            return 'an incomplete result, which must not be stored';
        }
    });
});
$queue->push('loop', 'kill');
work($worker);
$queue->push('loop', 'timeout', timeout: 1);
work($worker);
$queue->push('loop', 'stop');
work($worker);
work($worker);
echo implode("\n", ledger($dsn)), "\n";
?>
--EXPECTF--
kill: first step
kill: continues at 1 in attempt 1
timeout: first step
timeout: continues at 1 in attempt 1
stop: first step
stop: continues at 2 in attempt 1
