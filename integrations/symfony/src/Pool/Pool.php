<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Event;
use JobQueue\Job;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\Symfony\AttemptAbortedException;
use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Transport;
use JobQueue\Worker as NativeWorker;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\EventListener\StopWorkerOnRestartSignalListener;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;

/**
 * Connects the extension's process pool (JobQueue\Worker) to Messenger's worker.
 *
 * The process that calls run() becomes the master. It forks and supervises the children, each of which has its own copy of this
 * object. Messenger decides whether a failed message is retried. The pool itself redelivers only messages whose process ended.
 *
 * @internal
 */
final class Pool
{
    /** Seconds before the first, second, ... redelivery of a message whose process ended. */
    private const REDELIVERY_BACKOFF = [0, 1, 5, 15, 60];

    private const SIGKILL = 9;

    private readonly NativeWorker $native;

    /** @var array<string, string> transport names by queue, highest priority first */
    private readonly array $transportNames;

    /** Whether this child has had no message since the pool last called beforeNextJob(). */
    private bool $waiting = false;

    /**
     * @param non-empty-array<string, Transport> $transports by name, highest priority first; different queues of one store
     * @param array{processes: int, maxProcesses: int, scaleDownAfter: float, weights: ?string, timeout: float, maxJobs: int,
     *     maxTime: float, memory: int, stopWhenEmpty: bool, sleep: float, drain: float, preload: bool, readyFile: ?string} $options options of JobQueue\Worker
     * @throws \ValueError if an option is invalid
     */
    public function __construct(
        private readonly array $transports,
        private readonly SteppedWorker $messenger,
        private readonly StopWorkerOnRestartSignalListener $restartSignal,
        private readonly LoggerInterface $logger,
        array $options,
    ) {
        $this->transportNames = array_combine(array_column($transports, 'queue'), array_keys($transports));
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
        $this->restartSignal->onWorkerStarted();

        return $this->native
            ->resolver(fn () => $this->handleJob(...))
            ->on('child.started', fn () => $this->step($this->startChild(...)))
            ->on('looping', $this->beforeNextJob(...))
            ->on('child.stopping', $this->messenger->stop(...))
            ->on('worker.scaled', $onScaled)
            ->on('job.crashed', $this->logCrash(...))
            ->on('job.timed_out', $this->logTimeout(...))
            ->on('store.error', fn (Event $event) => $this->logger->error('The jobqueue store failed: {message}', $event->data))
            ->run(array_column($this->transports, 'queue'));
    }

    private function startChild(): void
    {
        // A child that replaces another still runs the code that the master loaded. It must
        // therefore stop if messenger:stop-workers was run at any time since the master started.
        $this->restartSignal->onWorkerRunning(new WorkerRunningEvent($this->messenger->worker, true));
        $this->messenger->start();
    }

    /** The pool calls this before each job, and periodically while idle. Returns whether this child may start a job. */
    private function beforeNextJob(): bool
    {
        if ($this->waiting && ! $this->messenger->stopped) {
            $this->step($this->messenger->idle(...));
        }
        $this->waiting = true;

        return ! $this->messenger->stopped;
    }

    private function handleJob(Job $job): void
    {
        // End the process without unwinding, so that no catch block, finally block or destructor commits partial work.
        $job->onInterrupt(static fn () => posix_kill(posix_getpid(), self::SIGKILL));
        $this->waiting = false;
        $name = $this->transportNames[$job->queue];
        $transport = $this->transports[$name];
        try {
            $envelope = $transport->receive($job);
        } catch (MessageDecodingFailedException $e) {
            $this->logger->critical('Cannot decode message {id}: {error}', ['id' => $job->id, 'error' => $e->getMessage(), 'exception' => $e]);

            return;
        } catch (\Throwable $e) {
            $this->stopOnError($e);
            $job->release($transport->redeliverTimeout);

            return;
        }

        $this->step(fn () => $this->messenger->handle($name, $envelope, $this->previousFailure($transport, $job)));
        if (! $envelope->last(JobStamp::class)?->settled) {
            // A listener skipped the message or threw. Returning without this call would complete the job.
            $job->release($transport->redeliverTimeout);
        }
    }

    /**
     * A timeout or exit() ends the process before Messenger can record a failure. At the next
     * delivery, this returns the error with which the message fails instead of being handled, so
     * that Messenger's retry strategy applies.
     */
    private function previousFailure(Transport $transport, Job $job): ?AttemptAbortedException
    {
        if ($job->failures === 0) {
            return null;
        }
        $outcomes = array_column($transport->store->find($job->id)->history ?? [], 'outcome');

        return new AttemptAbortedException(in_array('timed_out', $outcomes, true)
            ? 'The handler exceeded the timeout of jobqueue:work.'
            : 'The handler ended its process, for example with exit().');
    }

    /** Runs a turn of Messenger's worker, and stops the whole pool if that worker stops. */
    private function step(\Closure $turn): void
    {
        try {
            $turn();
        } catch (\Throwable $e) {
            $this->stopOnError($e);
        }
        if ($this->messenger->stopped) {
            $this->native->stop();
        }
    }

    /** An exception outside a handler also ends messenger:consume with an error. */
    private function stopOnError(\Throwable $e): void
    {
        $this->messenger->stopped = true;
        $this->native->stop(1);
        $this->logger->critical('Stopping jobqueue:work after an error: {error}', ['error' => $e->getMessage(), 'exception' => $e]);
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
