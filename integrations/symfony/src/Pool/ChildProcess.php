<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Event;
use JobQueue\Internal\JobInternals;
use JobQueue\Internal\WorkerInternals;
use JobQueue\Job;
use JobQueue\Shared\MasterStart;
use JobQueue\Symfony\Transport;
use JobQueue\Worker as NativeWorker;
use Psr\Cache\CacheItemInterface;
use Psr\Cache\CacheItemPoolInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\EventListener\StopWorkerOnRestartSignalListener;

/**
 * Drives Messenger's worker in one child process of jobqueue:work.
 *
 * The extension's NativeWorker owns the loop. It calls start() once, and then beforeNextJob() and handleMessageJob()
 * for each job.
 *
 * @internal
 */
final class ChildProcess
{
    private const SIGKILL = 9;

    private readonly Batch $batch;

    /** When the master started, as a Unix time. */
    private readonly float $startedAt;

    /** Whether this child has had no job since the last call of beforeNextJob(). */
    private bool $noJobSinceLastCheck = false;

    /**
     * @param array<string, Transport> $transports by name; empty if a Poller consumes a transport of another kind
     * @param array<string, string> $transportNames by queue
     */
    public function __construct(
        private readonly array $transports,
        private readonly array $transportNames,
        private readonly NativeWorker $native,
        private readonly SteppedWorker $messenger,
        private readonly CacheItemPoolInterface $restartSignal,
        private readonly ApplicationFiles $files,
        private readonly LoggerInterface $logger,
        private readonly PoolSettings $settings,
    ) {
        $this->batch = new Batch($transports, $messenger, $settings, $logger);
        $this->startedAt = MasterStart::share();
    }

    public function start(): void
    {
        try {
            $this->runTurn($this->messenger->start(...));
            // Messenger's own listener obeys only the requests that follow WorkerStartedEvent.
            if (!$this->messenger->stopped && $this->wasStopWorkersRun()) {
                $this->runTurn($this->messenger->stop(...));
            }
        } catch (\Throwable $e) {
            $this->backOff($e);

            throw $e;
        }
    }

    /** Runs before each job, and periodically while idle. Returns whether this child may start a job. */
    public function beforeNextJob(Event $event): bool
    {
        if (!$this->files->containerExists()) {
            // Every message would fail whose handler or listeners have not been loaded yet.
            $this->native->restart();
            $this->logger->warning('Restarting the worker, because the files of its container have been removed.');

            return false;
        }

        // Listeners expect WorkerRunningEvent from an idle worker. With a Poller, each empty poll dispatches it.
        $isIdleEventDue = $this->noJobSinceLastCheck && $this->transports !== [];
        $this->noJobSinceLastCheck = true;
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

    /** Returns the handler's result if a parent waits for it. */
    public function handleMessageJob(Job $job): mixed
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

    public function beginJob(Job $job): void
    {
        JobInternals::onInterrupt($job, $this->releaseBatchAndKill(...));
        $this->noJobSinceLastCheck = false;
        $this->messenger->beginJob();
    }

    public function runTurn(\Closure $turn): void
    {
        $turn();
        if (!$this->messenger->stopped) {
            return;
        }
        // A listener, such as that of --failure-limit, would stop only its own process under messenger:consume. stop()
        // would apply --drain to the messages of the other children. A polling pool has none, and ends only itself.
        if ($this->transports !== [] || $this->wasStopWorkersRun()) {
            $this->native->restart();
        } else {
            $this->native->stop();
        }
    }

    /** Whether messenger:stop-workers has asked for a restart since the master started. */
    private function wasStopWorkersRun(): bool
    {
        $key = StopWorkerOnRestartSignalListener::RESTART_REQUESTED_TIMESTAMP_KEY;
        // Since Symfony 8.2, the command can name transports.
        $keys = array_map(static fn(string $name) => "$key." . rawurlencode($name), $this->settings->transports);
        /** @var CacheItemInterface $request */
        foreach ($this->restartSignal->getItems([$key, ...$keys]) as $request) {
            if ($request->get() > $this->startedAt) {
                return true;
            }
        }

        return false;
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
    public function backOff(\Throwable $e): void
    {
        if (WorkerInternals::backOff($this->native, $e)) {
            $this->logger->error('Cannot consume from "{name}": {error}', [
                'name' => implode('", "', $this->settings->transports),
                'error' => $e->getMessage(),
                'exception' => $e,
            ]);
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
}
