--TEST--
A signal handler runs even if the signal arrives while an exception propagates
--DESCRIPTION--
PHP alone drops such a signal, so a framework's worker would miss its SIGTERM.
--EXTENSIONS--
jobqueue
posix
pcntl
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

// A write beyond the file size limit raises SIGXFSZ and fails. So the extension throws while a signal is pending.
function signal_and_throw(): string
{
    $queue = new JobQueue\Queue('sqlite:' . test_dir(store()) . '/full.db');
    posix_setrlimit(POSIX_RLIMIT_FSIZE, 0, POSIX_RLIMIT_INFINITY);

    return uniqid() . $queue->push('job');
}

function attempt(callable $handler): void
{
    pcntl_signal(SIGXFSZ, function () use ($handler) {
        pcntl_signal(SIGXFSZ, SIG_IGN);
        posix_setrlimit(POSIX_RLIMIT_FSIZE, POSIX_RLIMIT_INFINITY, POSIX_RLIMIT_INFINITY);
        $handler();
    });
    try {
        echo uniqid() . signal_and_throw(); // the first operand must be freed exactly once
    } catch (Throwable $e) {
        echo 'caught ', $e::class, ' after ', get_debug_type($e->getPrevious()), "\n";
    }
}

pcntl_async_signals(true);
attempt(fn () => print "handled\n");
attempt(function () {
    try {
        throw new LogicException();
    } catch (LogicException) {
        echo "handled its own exception\n";
    }
});
attempt(fn () => throw new RuntimeException());
attempt(fn () => exit("exited\n"));
echo "not reached\n";
?>
--EXPECT--
handled
caught JobQueue\StoreException after null
handled its own exception
caught JobQueue\StoreException after null
caught RuntimeException after JobQueue\StoreException
exited
