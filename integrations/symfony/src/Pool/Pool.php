<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Event;
use JobQueue\Internal\JobInternals;
use JobQueue\Internal\QueueInternals;
use JobQueue\Internal\WorkerInternals;
use JobQueue\Job;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\Queue;
use JobQueue\Symfony\LongWaitEvent;
use JobQueue\Symfony\Transport;
use JobQueue\Worker as NativeWorker;
use Psr\Cache\CacheItemPoolInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\EventListener\StopWorkerOnRestartSignalListener;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Exception\TransportException;

/**
 * Runs Messenger's worker in a pool of processes, which the extension's NativeWorker manages.
 *
 * The process that calls run() becomes the master. It forks and supervises the children, each of which has its own copy
 * of this object. Messenger decides whether a failed message is retried. NativeWorker redelivers a message only if
 * its process ended, or if Messenger could not finish it, for example because the store was down when it sent the
 * retry.
 *
 * A turn is one iteration of the loop of Messenger's worker (see SteppedWorker). A store is the database or Redis
 * server that holds jobqueue's queues.
 *
 * There are two kinds of pool:
 *
 * - Normally, each job is one message from a jobqueue transport. handleMessageJob() runs it.
 * - A polling pool consumes one transport that is not jobqueue's, and $transports is empty. It has a private store
 *   with a single job, each run of which polls that transport (see PollStore). handlePollJob() runs it.
 *
 * @internal
 */
final class Pool
{
    /** Seconds before the first, second, ... redelivery of a message. */
    private const REDELIVERY_BACKOFF = [0, 1, 5, 15, 60];

    private const SIGKILL = 9;

    private readonly NativeWorker $native;

    private readonly Batch $batch;

    private ?PollStore $pollStore = null;

    /** @var array<string, string> transport names by queue, highest priority first */
    private readonly array $transportNames;

    /** When the application was booted, which for a forked child happened in the master. */
    private readonly float $startedAt;

    /** @var array<int> for each of $otherStores, the first value read of a counter that each restart request raises */
    private array $restartVersions = [];

    /** Whether this child has had no message since the last call of beforeNextJob(). */
    private bool $isIdle = false;

    /**
     * @param array<string, Transport> $transports by name, highest priority first; different queues of one store. Empty
     *     to poll (see PollStore).
     * @param array<string, mixed> $options options of JobQueue\Worker
     * @param array<Queue> $otherStores the application's stores, in which a polling pool looks for restart requests,
     *     because no command writes them to its private store
     * @throws \ValueError if an option is invalid
     */
    public function __construct(
        private readonly array $transports,
        private readonly SteppedWorker $messenger,
        private readonly CacheItemPoolInterface $restartSignal,
        private readonly ApplicationFiles $files,
        private readonly LoggerInterface $logger,
        private readonly PoolSettings $settings,
        array $options,
        private readonly array $otherStores,
    ) {
        $this->transportNames = array_combine(array_column($transports, 'queue'), array_keys($transports));
        $this->batch = new Batch($transports, $messenger, $settings, $logger);
        $this->startedAt = microtime(true);
        $this->restartRequestedInOtherStores(); // The first call records the current versions.
        if ($this->isPolling()) {
            $this->pollStore = new PollStore();
            $store = $this->pollStore->queue;
            $backoff = 1;
        } else {
            $store = array_values($transports)[0]->store;
            $backoff = self::REDELIVERY_BACKOFF;
        }
        // Tries are unlimited (0), because Messenger's retry strategy decides when to give up.
        $this->native = new NativeWorker(
            $store,
            // @phpstan-ignore argument.type (the extension validates the options)
            ...$options + ['tries' => 0, 'backoff' => $backoff, 'output' => 'quiet'],
        );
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

        $handler = $this->isPolling() ? $this->handlePollJob(...) : $this->handleMessageJob(...);
        $status = $this->native
            ->resolver(fn() => $handler)
            ->on('child.started', $this->startChild(...))
            ->on('looping', $this->beforeNextJob(...))
            ->on('child.stopping', $this->messenger->stop(...))
            ->on('worker.scaled', $onScaled)
            ->on('queue.long_wait', $this->reportLongWait(...))
            ->on('job.crashed', $this->logCrash(...))
            ->on('job.timed_out', $this->logTimeout(...))
            ->on(
                'store.error',
                fn(Event $event) => $this->logger->error('The jobqueue store failed: {message}', $event->data),
            )
            ->run(array_column($this->transports, 'queue'));
        // If the store has caused the failure, a query through the transport repeats the error with Symfony's remedy,
        // such as messenger:setup-transports. The count itself is not needed.
        if ($status !== 0 && !$this->isPolling()) {
            try {
                array_values($this->transports)[0]->getMessageCount();
            } catch (TransportException $e) {
                $this->logger->error('The jobqueue store failed: {message}', ['message' => $e->getMessage()]);
            }
        }

        return $status;
    }

    private function isPolling(): bool
    {
        return $this->transports === [];
    }

    private function startChild(): void
    {
        // With --no-preload, a child boots the application itself, and so has created a PollStore of its own. That one
        // is unused, because jobs come from the master.
        $this->pollStore?->remove();
        try {
            if ($this->restartRequested()) {
                $this->messenger->worker->stop();
            }
            $this->runTurn($this->messenger->start(...));
        } catch (\Throwable $e) {
            $this->backOff($e);

            throw $e;
        }
    }

    /** Runs before each job, and periodically while idle. Returns whether this child may start a job. */
    private function beforeNextJob(Event $event): bool
    {
        if (!$this->files->containerExists()) {
            // Every message would fail whose handler or listeners have not been loaded yet.
            $this->native->restart();
            $this->logger->warning('Restarting the worker, because the files of its container have been removed.');

            return false;
        }

        // Listeners expect WorkerRunningEvent from an idle worker. In a polling pool, each empty poll dispatches it.
        $isIdleEventDue = $this->isIdle && !$this->isPolling();
        $this->isIdle = true;
        // After any child has called backOff(), an idle turn tests whether the listeners work again.
        $inOutage = isset($event->data['outage']);
        try {
            $listenerError = $this->messenger->takeRunningListenerError();
            if ($listenerError) {
                $this->retryRunningListeners($listenerError);
            } elseif ($isIdleEventDue || $inOutage) {
                $this->runIdleTurn();
            }
        } catch (\Throwable $e) {
            $this->backOff($e);
        }

        return !$this->messenger->stopped;
    }

    /** Runs a turn without a message, which dispatches WorkerRunningEvent. Throws if a listener of that event does. */
    private function runIdleTurn(): void
    {
        if ($this->messenger->stopped) {
            return;
        }
        $this->runTurn($this->messenger->idle(...));
        $listenerError = $this->messenger->takeRunningListenerError();
        if ($listenerError) {
            throw $listenerError;
        }
    }

    /**
     * Dispatches WorkerRunningEvent again after a listener has failed. A second failure, for example because a cache is
     * down, is thrown. Otherwise the first was temporary, and is only logged.
     */
    private function retryRunningListeners(\Throwable $firstError): void
    {
        $this->runIdleTurn();
        $this->logger->error('A listener of WorkerRunningEvent failed: {error}', [
            'error' => $firstError->getMessage(),
            'exception' => $firstError,
        ]);
    }

    /**
     * Makes this child wait before it takes another job, after an error that concerns no message, such as an outage of
     * a cache. The error is logged once per outage for the whole pool.
     */
    private function backOff(\Throwable $e): void
    {
        if (WorkerInternals::backOff($this->native, $e)) {
            $this->logger->error('Cannot consume from "{name}": {error}', [
                'name' => implode('", "', $this->settings->transports),
                'error' => $e->getMessage(),
                'exception' => $e,
            ]);
        }
    }

    private function beginJob(Job $job): void
    {
        JobInternals::onInterrupt($job, $this->releaseBatchAndKill(...));
        $this->isIdle = false;
        $this->messenger->beginJob();
    }

    /** Handles the job's message. Returns the handler's result if another message waits for it in Steps::call(). */
    private function handleMessageJob(Job $job): mixed
    {
        $this->beginJob($job);
        $name = $this->transportNames[$job->queue];
        $transport = $this->transports[$name];
        $isDecoded = false;
        try {
            $envelope = $transport->receive($job);
            // receive() has already failed a job that it cannot decode.
            if (!$envelope) {
                return null;
            }
            // When Messenger acknowledges or rejects the message, the transport sets this stamp's `settled`.
            $stamp = Transport::stampOf($envelope);
            $isDecoded = true;
            $stamp->workerStoresResult = true; // NativeWorker stores what this method returns.
            $this->runTurn(fn() => $this->messenger->handle($name, $envelope));
            // A BatchHandlerInterface keeps its message unacknowledged until it processes the whole batch.
            if (!$stamp->settled) {
                $this->runTurn(fn() => $this->batch->complete($job, $stamp));
            }

            return $stamp->result;
        } catch (\Throwable $e) {
            if ($isDecoded && !$this->messenger->hasBegunMessage()) {
                // The message was decoded, but Messenger did not begin to handle it. Only the rate limiter runs in
                // between, so the message returns to its queue without a failure.
                $this->backOff($e);
                $job->release(0);

                return null;
            }
            $this->logger->error('Message {id} will be delivered again: {error}', [
                'id' => $job->id,
                'error' => $e->getMessage(),
                'exception' => $e,
            ]);

            throw $e;
        }
    }

    /**
     * Runs when NativeWorker interrupts a handler, for example at its timeout. It kills this process, so that no catch
     * block, finally block or destructor commits partial work.
     */
    private function releaseBatchAndKill(bool $timedOut): void
    {
        try {
            $this->batch->interrupt($timedOut);
        } finally {
            posix_kill(posix_getpid(), self::SIGKILL);
        }
    }

    private function reportLongWait(Event $event): void
    {
        assert(is_numeric($event->data['wait']));
        $this->messenger->events->dispatch(
            new LongWaitEvent($this->transportNames[(string) $event->queue], (float) $event->data['wait']),
        );
    }

    /** Runs a turn of Messenger's worker, and stops the whole pool if that worker stops. */
    private function runTurn(\Closure $turn): void
    {
        $turn();
        if ($this->messenger->stopped) {
            if ($this->restartRequested()) {
                $this->native->restart();
            } else {
                $this->native->stop();
            }
        }
    }

    /** Returns whether messenger:stop-workers was run after the application was booted. */
    private function restartRequested(): bool
    {
        return $this->restartSignal
            ->getItem(StopWorkerOnRestartSignalListener::RESTART_REQUESTED_TIMESTAMP_KEY)
            ->get() > $this->startedAt;
    }

    /** The master hides a crash from the process supervisor, so the application's log has to show it. */
    private function logCrash(Event $event): void
    {
        $this->logger->critical('The process handling message {id} ({name}) crashed.', self::logContext($event));
    }

    /**
     * Logs a timeout as an error. If Messenger retries the message, it logs only a warning, which
     * Symfony's default logger hides.
     */
    private function logTimeout(Event $event): void
    {
        $this->logger->error(
            'Message {id} ({name}) exceeded the timeout, and its process was killed.',
            self::logContext($event),
        );
    }

    /** @return array<mixed> */
    private static function logContext(Event $event): array
    {
        $name = str_replace(Transport::PREFIX, '', $event->job->name ?? '');

        return ['id' => $event->job?->id, 'name' => $name] + $event->data;
    }

    // ---- Only in a polling pool -------------------------------------------------------------------------------------

    private function handlePollJob(Job $job): mixed
    {
        $this->beginJob($job);
        if ($this->restartRequestedInOtherStores()) {
            $this->native->restart();
        } else {
            $this->poll($job);
        }

        return null; // A poll has no result.
    }

    /**
     * Polls the transport once, and releases the job to schedule the next poll.
     * Without that release the job is done, which ends a pool with --stop-when-empty.
     */
    private function poll(Job $job): void
    {
        try {
            $this->runTurn(function () use ($job): void {
                $received = $this->messenger->poll();
                if ($received || !$this->settings->stopWhenEmpty) {
                    $job->release($received ? 0 : $this->settings->sleep);
                }
            });
        } catch (\Throwable $e) {
            $concernsMessage = $this->messenger->hasBegunMessage() || $e instanceof MessageDecodingFailedException;
            if (!$concernsMessage) {
                $this->backOff($e);
                if ($this->settings->stopWhenEmpty) {
                    $this->native->stop(1); // the exit status
                } else {
                    $job->release(0);
                }

                return;
            }
            $this->logger->error('The transport "{name}" failed: {error}', [
                'name' => $this->settings->transports[0],
                'error' => $e->getMessage(),
                'exception' => $e,
            ]);

            throw $e;
        }
    }

    /** Returns whether one of $otherStores has had a restart request since this method first read it. */
    private function restartRequestedInOtherStores(): bool
    {
        foreach ($this->otherStores as $key => $store) {
            $version = QueueInternals::restartVersion($store, StopWorkersListener::WORKER_NAME);
            if ($version < 0) {
                continue; // The store is unavailable.
            }
            $this->restartVersions[$key] ??= $version;
            if ($version > $this->restartVersions[$key]) {
                return true;
            }
        }

        return false;
    }
}
