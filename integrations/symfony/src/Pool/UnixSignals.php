<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Worker as NativeWorker;
use Symfony\Component\Console\Command\SignalableCommandInterface;

/**
 * Lets the console handle Unix signals in each child, as it does in messenger:consume (rule H4). The master forwards
 * them. The console dispatches ConsoleEvents::SIGNAL, and then asks WorkCommand, and so this class, whether to exit.
 *
 * @internal
 */
final class UnixSignals
{
    /** These two are set only in a child. */
    private ?NativeWorker $native = null;
    private ?int $pid = null;

    /** @param SignalableCommandInterface $consume messenger:consume, which knows the setting stop_worker_on_signals */
    public function __construct(private readonly SignalableCommandInterface $consume) {}

    /** @return list<int> includes all forwarded signals, at which the console would otherwise exit during a message */
    public function subscribed(): array
    {
        if (!function_exists('pcntl_signal')) {
            return [];
        }

        return [...self::forwarded(), ...array_intersect([SIGALRM], $this->ofConsume())];
    }

    /** @return array<int> the signals of stop_worker_on_signals that cannot stop a pool */
    public function unsupported(): array
    {
        $subscribed = $this->subscribed();

        return $subscribed ? array_diff($this->ofConsume(), $subscribed, [SIGHUP]) : [];
    }

    public function listenInChild(NativeWorker $native): void
    {
        $this->native = $native;
        $this->pid = posix_getpid();
        foreach (self::forwarded() as $signal) {
            // The pool has replaced the process's handlers, but pcntl still has the console's.
            $handler = pcntl_signal_get_handler($signal);
            if (is_callable($handler)) {
                pcntl_signal($signal, $handler);
            }
        }
    }

    /** Returns the status with which the process must exit, or false to continue. */
    public function handle(int $signal, int|false $proposedStatus): int|false
    {
        if ($signal === SIGALRM) {
            return false; // messenger:consume uses it only for --keepalive.
        }
        if (!$this->native) {
            return $proposedStatus; // No message is running.
        }
        // A process that a handler has forked must not stop the pool.
        if ($this->pid === posix_getpid() && in_array($signal, $this->ofConsume(), true)) {
            $this->native->stop();
        }

        return false;
    }

    /** @return array<int> */
    private function ofConsume(): array
    {
        return array_filter($this->consume->getSubscribedSignals(), is_int(...));
    }

    /** @return list<int> */
    private static function forwarded(): array
    {
        return function_exists('pcntl_signal') ? [SIGTERM, SIGINT, SIGQUIT, SIGUSR1, SIGUSR2] : [];
    }
}
