--TEST--
SIGTERM is visible to the job and lets it finish; a second SIGTERM throws JobStop without using a try (rules C11, H1)
--DESCRIPTION--
Each line starts with the worker's exit code, which is 13 if a job was interrupted. job_summary()
prints NAME STATE REASON LAST_OUTCOME and the counters. REASON is "-" unless the job is dead. "gone"
means that the job has succeeded and was deleted. ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
posix
--SKIPIF--
<?php if (!extension_loaded('pcntl')) die('skip pcntl is not installed'); ?>
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, JobStop, Worker};

$queue = new Queue($dsn = store());
$worker = new Worker($queue, timeout: 60, processes: 2, output: 'quiet');
$worker->handle('polling', function (Job $job) use ($dsn) {
    record($dsn, 'begin');
    wait_until(fn () => $job->isStopping(), 'isStopping');
    record($dsn, 'seen');
});
$worker->handle('blocking', function (Job $job) use ($dsn) {
    try {
        record($dsn, 'begin');
        sleep(3600);
    } finally {
        record($dsn, 'finally');
    }
});
$worker->handle('thrower', function () use ($dsn) {
    try {
        record($dsn, 'begin');
        sleep(3600);
    } catch (JobStop $e) {
        record($dsn, $e->errorCode);
        throw new DomainException('another');
    }
});
foreach (['polling' => 1, 'blocking' => 2, 'thrower' => 2] as $name => $signals) {
    @unlink(ledger_path($dsn));
    $queue->push($name, id: $name);
    $pid = pcntl_fork();
    if (!$pid) {
        exit($worker->run());
    }
    wait_until(fn () => in_array('begin', ledger($dsn)), "$name begins");
    posix_kill($pid, SIGTERM);
    if ($signals > 1) {
        // The kernel would merge two pending signals into one.
        wait_until(fn () => preg_match('/^ShdPnd:\s+0+$/m', file_get_contents("/proc/$pid/status")), 'the first signal');
        usleep(300000);
        posix_kill($pid, SIGTERM);
    }
    pcntl_waitpid($pid, $status);
    echo pcntl_wexitstatus($status), ' ', implode(' ', ledger($dsn)), ' ', job_summary($queue->find($name)), "\n";
    $queue->find($name) && $queue->reserve()?->delete();
}
?>
--EXPECTF--
0 begin seen gone
[%s] Requeued: blocking blocking was stopped and will run again; the attempt does not count
13 begin finally blocking ready - stopped failures=0 crashes=0 releases=0
[%s] Requeued: thrower thrower was stopped and will run again; the attempt does not count
13 begin stopped thrower ready - stopped failures=0 crashes=0 releases=0
