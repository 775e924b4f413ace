--TEST--
An inline worker (processes: 0) fires events and records timeouts, exit() and fatal errors (rules D4, D5, G8)
--DESCRIPTION--
The exit code 13 means that a job was interrupted. An inline worker runs jobs in the calling process
instead of in child processes. job_summary() prints NAME STATE REASON LAST_OUTCOME and the counters.
REASON is "-" unless the job is dead. ledger() returns the lines that any process has passed to
record().
--EXTENSIONS--
jobqueue
--INI--
display_errors=0
log_errors=0
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue($dsn = store());
$make = function () use ($queue, $dsn): Worker {
    $worker = new Worker($queue, processes: 0, output: 'quiet', timeout: 0.3);
    foreach (['worker.starting', 'child.started', 'child.stopping', 'worker.stopping'] as $name) {
        $worker->on($name, fn ($e) => record($dsn, $e->name . ' ' . ($e->data['code'] ?? '')));
    }
    return $worker->handle('ok', fn (Job $job) => record($dsn, "ok $job->attempt"), timeout: 20)
        ->handle('throws', fn () => throw new DomainException('x'))->handle('slow', fn () => sleep(9))
        ->handle('exits', fn () => exit(4))->handle('fatal', fn () => trigger_error('fatal', E_USER_ERROR))
        ->handle('dirty', fn (Job $job) => $job->defer(fn () => throw new DomainException('dirty')))
        ->handle('stops', fn () => $worker->stop() ?? show('ready after stop()', $worker->ready()), timeout: 20)
        ->handle('extends', fn (Job $job) => $job->extend() ?? record($dsn, 'extended ' . var_export($job->isStopping(), true)), timeout: 0);
};
foreach (['dirty', 'throws', 'extends', 'stops', 'ok', 'slow'] as $i => $name) {
    $queue->push($name, null, id: "$name$i");
}
show('after a failed cleanup', $make()->run());
unlink(ledger_path($dsn));
show('exit code', $make()->run());
echo implode(' | ', ledger($dsn)), "\n";
foreach (['throws1', 'ok4'] as $id) {
    echo job_summary($queue->find($id)), "\n";
}
echo job_summary($queue->find('dirty0')), "\n";
unlink(ledger_path($dsn));
show('exit code', $make()->run(stopWhenEmpty: true));
show('ready', $queue->stats('default')->ready);
echo job_summary($queue->find('slow5')), "\n";

// exit() and a fatal error end the process of an inline worker, so each runs in a fork. The worker
// must store the outcome of the job before the process ends.
foreach (['exits', 'fatal'] as $name) {
    $queue->push($name, null, id: $name, queue: $name);
    $pid = pcntl_fork();
    if (!$pid) {
        $make()->run($name, stopWhenEmpty: true);
        exit(99);
    }
    pcntl_waitpid($pid, $status);
    echo pcntl_wexitstatus($status), ' ', job_summary($info = $queue->find($name)), ' ', preg_replace('/ in .*/', '', $info->lastError['message']), "\n";
}
?>
--SKIPIF--
<?php if (!extension_loaded('pcntl')) die('skip pcntl is not installed'); ?>
--EXPECT--
after a failed cleanup: 13
ready after stop(): false
exit code: 0
worker.starting  | child.started  | extended false | child.stopping  | worker.stopping 0
throws delayed - failed failures=1 crashes=0 releases=0
ok ready - no history failures=0 crashes=0 releases=0
dirty delayed - cleanup_failed failures=1 crashes=0 releases=0
exit code: 13
ready: 0
slow delayed - timed_out failures=1 crashes=0 releases=0
4 exits delayed - exited failures=1 crashes=0 releases=0 the handler called exit(4)
255 fatal delayed - crashed failures=0 crashes=1 releases=0 fatal
