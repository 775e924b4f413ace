<?php

/* SPDX-License-Identifier: MIT
 *
 * The Symfony jobs of cases.py. The application's service Script runs this file while it boots.
 */

use Symfony\Component\Console\{Application, ConsoleEvents};
use Symfony\Component\Console\Command\{Command, SignalableCommandInterface};
use Symfony\Component\Console\Input\ArrayInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\Messenger\Event\WorkerStoppedEvent;

const SIGNAL_NAMES = [SIGTERM => 'TERM', SIGINT => 'INT', SIGQUIT => 'QUIT', SIGUSR1 => 'USR1', SIGALRM => 'ALRM'];

function note(string $text): void
{
    file_put_contents(getenv('SIGNALS_DIRECTORY') . '/ledger', "$text\n", FILE_APPEND);
}

function wait_for_gate(): void
{
    while (!file_exists(getenv('SIGNALS_DIRECTORY') . '/gate')) {
        usleep(20_000);
    }
}

class SignalledJob
{
    public static function run(string $kind): void
    {
        self::$kind();
        wait_for_gate();
        note('finished');
    }

    private static function wait(): void
    {
        note('started');
    }

    private static function sleep(): void
    {
        note('started');
        sleep(3600);
        note('woke');
    }

    private static function trap(): void
    {
        foreach (SIGNAL_NAMES as $number => $name) {
            pcntl_signal($number, fn() => note("trapped $name"));
        }
        note('started');
    }

    private static function alarm(): void
    {
        self::trap();
        pcntl_alarm(1);
    }

    private static function command(): void
    {
        $console = new Application();
        $console->addCommands([new TrappingCommand('trap')]);
        $console->doRun(new ArrayInput(['trap']), new NullOutput());
    }

    private static function quit(): void
    {
        note('started');
        posix_kill(getmypid(), SIGTERM);
    }

    private static function subprocess(): void
    {
        proc_close(proc_open([getenv('SIGNALS_SUBPROCESS')], [], $pipes));
    }
}

class TrappingCommand extends Command implements SignalableCommandInterface
{
    public function getSubscribedSignals(): array
    {
        return [SIGTERM];
    }

    public function handleSignal(int $signal, int|false $previousExitCode = 0): int|false
    {
        note('trapped TERM');

        return false;
    }

    protected function execute($input, $output): int
    {
        note('started');
        wait_for_gate();

        return 0;
    }
}

if (getenv('EVENTS')) {
    $events = $this->events;
    $events->addListener(ConsoleEvents::SIGNAL, fn($e) => note('event ' . SIGNAL_NAMES[$e->getHandlingSignal()]));
    $events->addListener(WorkerStoppedEvent::class, fn() => note('WorkerStopped'));
}
