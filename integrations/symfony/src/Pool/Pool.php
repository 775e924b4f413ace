<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Event;
use JobQueue\Job;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\Symfony\AttemptAbortedException;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Transport;
use JobQueue\Worker as NativeWorker;
use Psr\Cache\CacheItemPoolInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\EventListener\StopWorkerOnRestartSignalListener;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

/**
 * Connects the extension's process pool (JobQueue\Worker) to Messenger's worker.
 *
 * The process that calls run() becomes the master. It forks and supervises the children, each of which has its own copy of this
 * object. Messenger decides whether a failed message is retried. The pool itself redelivers a message only if its process ended,
 * or if Messenger could not finish it, for example because the store was down when it sent the retry.
 *
 * @internal
 */
final class Pool
{
    /** Seconds before the first, second, ... redelivery of a message. */
    private const REDELIVERY_BACKOFF = [0, 1, 5, 15, 60];

    private const SIGKILL = 9;

    private readonly NativeWorker $native;

    /** @var array<string, string> transport names by queue, highest priority first */
    private readonly array $transportNames;

    /** When the application was booted. A child that replaces another runs the same code. */
    private readonly float $startedAt;

    /** Whether this child has had no message since the pool last called beforeNextJob(). */
    private bool $waiting = false;

    /**
     * @param non-empty-array<string, Transport> $transports by name, highest priority first; different queues of one store
     * @param array{processes: int, maxProcesses: int, scaleDownAfter: float, weights: ?string, timeout: float, recycleJobs: int,
     *     recycleTime: float, memory: int, stopWhenEmpty: bool, sleep: float, drain: float, preload: bool, readyFile: ?string,
     *     rollingRestart: bool} $options options of JobQueue\Worker
     * @throws \ValueError if an option is invalid
     */
    public function __construct(
        private readonly array $transports,
        private readonly SteppedWorker $messenger,
        private readonly CacheItemPoolInterface $restartSignal,
        private readonly Connections $connections,
        private readonly LoggerInterface $logger,
        array $options,
    ) {
        $this->transportNames = array_combine(array_column($transports, 'queue'), array_keys($transports));
        $this->startedAt = microtime(true);
        $options += $options['rollingRestart'] ? ['name' => StopWorkersListener::WORKER_NAME] : [];
        $options += ['tries' => 0, 'backoff' => self::REDELIVERY_BACKOFF, 'output' => 'quiet'];
        $this->native = new NativeWorker(reset($transports)->store, ...$options);
    }

    /**
     * Runs the pool until it stops and returns the exit status. Only the master returns.
     *
     * @param \Closure(Event): void $onScaled called in a child after autoscaling has changed the number of children
     */
    public function run(\Closure $onScaled): int
    {
        if (in_array(true, array_column($this->transports, 'tracing'), true)) {
            WorkerTracing::flushWith($this->native);
        }

        return $this->native
            ->resolver(fn() => $this->handleJob(...))
            ->on('child.started', $this->startChild(...))
            ->on('looping', $this->beforeNextJob(...))
            ->on('child.stopping', $this->messenger->stop(...))
            ->on('worker.scaled', $onScaled)
            ->on('job.crashed', $this->logCrash(...))
            ->on('job.timed_out', $this->logTimeout(...))
            ->on('store.error', fn(Event $event) => $this->logger->error('The jobqueue store failed: {message}', $event->data))
            ->run(array_column($this->transports, 'queue'));
    }

    private function startChild(): void
    {
        try {
            $this->restartRequested() && $this->messenger->worker->stop();
            $this->step($this->messenger->start(...));
        } catch (\Throwable $e) {
            // This error concerns no message, and also ends messenger:consume.
            $this->messenger->stopped = true;
            $this->native->stop(1);
            $this->logger->critical('Stopping jobqueue:work after an error: {error}', ['error' => $e->getMessage(), 'exception' => $e]);
        }
    }

    /** The pool calls this before each job, and periodically while idle. Returns whether this child may start a job. */
    private function beforeNextJob(): bool
    {
        if ($this->waiting && ! $this->messenger->stopped) {
            $this->step($this->messenger->idle(...));
        }
        if ($this->connections->broken) {
            $this->messenger->stop();
            exit; // The master starts another child.
        }
        $this->waiting = true;

        return ! $this->messenger->stopped;
    }

    private function handleJob(Job $job): void
    {
        // End the process without unwinding, so that no catch block, finally block or destructor commits partial work.
        $job->onInterrupt(static fn() => posix_kill(posix_getpid(), self::SIGKILL));
        $this->waiting = false;
        $name = $this->transportNames[$job->queue];
        $transport = $this->transports[$name];
        try {
            if (! $envelope = $transport->receive($job)) {
                return;
            }
            $abort = $job->failures ? self::abortOf($transport, $job) : null;
            // Earlier deliveries of this job count against Messenger's retry strategy, or it might never end.
            if ($retries = $job->failures - ($abort ? 1 : 0)) {
                $envelope = $envelope->with(new RedeliveryStamp(RedeliveryStamp::getRetryCountFromEnvelope($envelope) + $retries));
            }
            $this->step(fn() => $this->messenger->handle($name, $envelope, $abort));
        } catch (\Throwable $e) {
            $this->logger->error('Message {id} will be delivered again: {error}', ['id' => $job->id, 'error' => $e->getMessage(), 'exception' => $e]);

            throw $e;
        }
    }

    /**
     * A timeout or exit() ends the process before Messenger can record a failure. At the next
     * delivery, this returns the error with which the message fails instead of being handled, so
     * that Messenger's retry strategy applies.
     */
    private static function abortOf(Transport $transport, Job $job): ?AttemptAbortedException
    {
        $failures = array_intersect(array_column($transport->info($job->id)->history ?? [], 'outcome'), ['failed', 'timed_out', 'exited']);

        return match (end($failures)) {
            'timed_out' => new AttemptAbortedException('The handler exceeded the timeout of jobqueue:work.'),
            'exited' => new AttemptAbortedException('The handler ended its process, for example with exit().'),
            default => null,
        };
    }

    /** Runs a turn of Messenger's worker, and stops the whole pool if that worker stops. */
    private function step(\Closure $turn): void
    {
        $turn();
        if ($this->messenger->stopped) {
            $this->restartRequested() ? $this->native->restart() : $this->native->stop();
        }
    }

    /** Returns whether messenger:stop-workers was run after the application was booted. */
    private function restartRequested(): bool
    {
        return $this->restartSignal->getItem(StopWorkerOnRestartSignalListener::RESTART_REQUESTED_TIMESTAMP_KEY)->get() > $this->startedAt;
    }

    /** The pool hides a crash from the process supervisor, so the application's log has to show it. */
    private function logCrash(Event $event): void
    {
        $this->logger->critical(
            'The process handling message {id} ({name}) crashed.',
            ['id' => $event->job?->id, 'name' => $event->job?->name] + $event->data,
        );
    }

    /**
     * Logs a timeout as an error. If Messenger retries the message, it logs only a warning, which
     * Symfony's default logger hides.
     */
    private function logTimeout(Event $event): void
    {
        $this->logger->error(
            'Message {id} ({name}) exceeded the timeout, and its process was killed.',
            ['id' => $event->job?->id, 'name' => $event->job?->name] + $event->data,
        );
    }
}
