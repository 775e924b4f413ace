--TEST--
Cancellation: isCancelled(), throwIfInterrupted(), hard cancel; returning completes a cancelled job and throwing makes it dead (rule L3)
--DESCRIPTION--
ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
posix
--SKIPIF--
<?php if (!extension_loaded('pcntl')) die('skip pcntl is not installed'); ?>
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, JobStop, Worker};

$queue = new Queue($dsn = store());
$worker = new Worker($queue, timeout: 60, timeoutGrace: 1, processes: 1, output: 'quiet');
$worker->handle('returns', function (Job $job) use ($dsn) {
    record($dsn, 'begin');
    wait_until(fn () => $job->isCancelled(), 'isCancelled');
    record($dsn, 'seen');
});
$worker->handle('checks', function (Job $job) use ($dsn) {
    record($dsn, 'begin');
    for (;;) {
        usleep(5000);
        try {
            $job->throwIfInterrupted();
        } catch (JobStop $e) {
            record($dsn, "$e->errorCode: {$e->getMessage()}");
            throw $e;
        }
    }
});
$worker->handle('throws', function (Job $job) use ($dsn) {
    record($dsn, 'begin');
    wait_until(fn () => $job->isCancelled(), 'isCancelled');
    throw new DomainException('not wanted');
});
$worker->handle('sleeps', function () use ($dsn) {
    record($dsn, 'begin');
    try {
        sleep(30);
    } catch (JobStop $e) {
        record($dsn, "$e->errorCode: {$e->getMessage()}");
        throw $e;
    }
});

$pid = pcntl_fork();
if (!$pid) {
    exit($worker->run());
}
foreach (['returns' => false, 'checks' => false, 'throws' => false, 'sleeps' => true] as $name => $hard) {
    @unlink(ledger_path($dsn));
    $queue->push($name, id: $name);
    wait_until(fn () => in_array('begin', ledger($dsn)), "$name begins");
    $queue->cancel($name, hard: $hard);
    wait_until(fn () => $queue->stats('default')->reserved === 0, "$name ends");
    $info = $queue->find($name);
    echo "$name: ", implode(', ', ledger($dsn)), '; ', $info ? $info->state->value . ' ' . $info->reason : 'gone', "\n";
}
$queue->push('sleeps', id: 'waits', delay: 60);
$queue->cancel('waits');
echo $queue->find('waits')->state->value, ' ', $queue->find('waits')->reason, "\n";
$queue->push('throws', id: 'reserved', queue: 'other');
$job = $queue->reserve('other');
show('cancelled', $job->isCancelled());
$queue->cancel('reserved');
wait_until(fn () => $job->isCancelled(), 'the reserved job is cancelled');
echo exception_class(fn () => $job->throwIfInterrupted()), "\n";
$job->retry();
echo $queue->find('reserved')->state->value, ' ', $queue->find('reserved')->reason, "\n";
posix_kill($pid, SIGTERM);
pcntl_waitpid($pid, $status);
show('exit code', pcntl_wexitstatus($status));
?>
--EXPECT--
returns: begin, seen; gone
checks: begin, cancelled: the job was cancelled; dead cancelled
throws: begin; dead cancelled
sleeps: begin, cancelled: the job was cancelled; dead cancelled
dead cancelled
cancelled: false
JobQueue\JobStop
dead cancelled
exit code: 0
