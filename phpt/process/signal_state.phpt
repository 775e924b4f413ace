--TEST--
A job's alarm, signal handlers and mask do not carry over, and its signal handler may throw (rule D7)
--DESCRIPTION--
work() runs a worker until its queues are empty.
job_summary() prints NAME STATE REASON LAST_OUTCOME and the counters, or "gone" for a job that is done.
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
use JobQueue\{Queue, Worker};

function state(): array
{
    pcntl_sigprocmask(SIG_BLOCK, [SIGKILL], $mask);
    preg_match_all('/^Sig(Ign|Cgt).*/m', file_get_contents('/proc/self/status'), $dispositions);
    $handlers = array_map('pcntl_signal_get_handler', range(1, 31));
    return [pcntl_alarm(0), $mask, pcntl_async_signals(), $handlers, $dispositions[0]];
}

function careless(): void
{
    pcntl_async_signals(false);
    foreach ([SIGALRM, SIGTERM, SIGWINCH, SIGTTOU, SIGCHLD, SIGURG, SIGXCPU] as $signal) {
        pcntl_signal($signal, fn () => print("the handler of another job ran\n"));
    }
    pcntl_signal(SIGPIPE, SIG_DFL);
    pcntl_signal(SIGUSR1, SIG_IGN);
    posix_kill(getmypid(), SIGXCPU); // stays in pcntl's queue
    pcntl_sigprocmask(SIG_BLOCK, [SIGALRM, SIGTERM]);
    posix_kill(getmypid(), SIGALRM); // stays pending
    pcntl_alarm(100);
}

pcntl_signal(SIGTTOU, fn () => print("handler from boot\n"));
foreach ([1, 0] as $processes) {
    $queue = new Queue('sqlite:' . ($file = tempnam(sys_get_temp_dir(), 'jobqueue')));
    $worker = (new Worker($queue, processes: $processes, tries: 1, timeout: 20))
        ->on('child.started', function (): void {
            pcntl_async_signals(true);
            pcntl_signal(SIGWINCH, fn () => print("handler from child.started\n"));
        })
        ->handle('first', function () use (&$before): void { $before = state(); })
        ->handle('careless', careless(...))
        ->handle('next', function () use (&$before): void {
            echo 'same state: ', json_encode(state() === $before), "\n";
            pcntl_signal(SIGXCPU, fn () => print("received the signal of another job\n"));
            posix_kill(getmypid(), SIGTTOU);
            posix_kill(getmypid(), SIGWINCH);
        })
        ->handle('throws', function (): void {
            pcntl_signal(SIGALRM, fn () => throw new RuntimeException('too slow'));
            try {
                posix_kill(getmypid(), SIGALRM);
                sleep(10);
            } catch (RuntimeException $e) {
                echo "caught: {$e->getMessage()}\n";
            }
        })
        ->handle('throws at the timeout', function (): void {
            pcntl_signal(SIGALRM, function (): void {
                // pcntl blocks all signals during a handler, so the timeout arrives with the exception.
                usleep(400_000);
                throw new RuntimeException('too slow');
            });
            try {
                posix_kill(getmypid(), SIGALRM);
                sleep(10);
            } catch (JobQueue\JobTimeout $e) {
                echo "timed out after: {$e->getPrevious()?->getMessage()}\n";
            }
        }, timeout: 0.2);
    $ids = array_map($queue->push(...), ['first', 'careless', 'next', 'throws', 'throws at the timeout']);
    work($worker);
    echo implode(', ', array_map(fn ($id) => job_summary($queue->find($id)), $ids)), "\n";
    array_map('unlink', glob("$file*"));
}
--EXPECT--
same state: true
handler from boot
handler from child.started
caught: too slow
timed out after: too slow
gone, gone, gone, gone, throws at the timeout dead timed_out timed_out failures=1 crashes=0 releases=0
same state: true
handler from boot
handler from child.started
caught: too slow
timed out after: too slow
gone, gone, gone, gone, throws at the timeout dead timed_out timed_out failures=1 crashes=0 releases=0
