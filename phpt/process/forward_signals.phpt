--TEST--
forwardSignals reaches a child's signal handler, and stop() sets the exit code
--DESCRIPTION--
work() runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
posix
pcntl
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, forwardSignals: true);
$worker->handle('wait', function () use ($worker) {
    $received = new ArrayObject();
    pcntl_async_signals(true);
    pcntl_signal(SIGTERM, fn (int $signal) => $received->append($signal));
    posix_kill(posix_getppid(), SIGTERM);
    wait_until(fn () => count($received) > 0, 'the forwarded signal');
    $worker->stop(42);
});
$queue->push('wait');
show('exit code', work($worker));
print_exception(fn () => $worker->stop(256));
?>
--EXPECTF--
exit code: 42
%sexitCode must be between 0 and 255, 256 given
