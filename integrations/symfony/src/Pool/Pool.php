<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Event;
use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\LongWaitEvent;
use JobQueue\Symfony\Transport;
use JobQueue\Worker as NativeWorker;
use Psr\Cache\CacheItemPoolInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Exception\TransportException;

/**
 * Runs Messenger's worker in a pool of processes. Each child has its own copy of this object.
 *
 * Messenger decides whether a failed message is retried. NativeWorker redelivers a message only if its process ended,
 * or if Messenger could not finish it, for example because the store was down when it sent the retry.
 *
 * @internal
 */
final class Pool
{
    /** Seconds before the first, second, ... redelivery of a message. */
    private const REDELIVERY_BACKOFF = [0, 1, 5, 15, 60];

    /** Seconds before a polling pool continues after a poll has failed. */
    private const POLL_BACKOFF = 1;

    /** The exit status after a stop has interrupted a job. */
    private const EXIT_INTERRUPTED = 13;

    private readonly NativeWorker $native;

    private readonly ChildProcess $child;

    private readonly \Closure $handler;

    private ?PollStore $pollStore = null;

    /** @var array<string, string> transport names by queue, highest priority first */
    private readonly array $transportNames;

    /**
     * @param array<string, Transport> $transports by name, highest priority first; different queues of one store. Empty
     *     to poll (see PollStore).
     * @param array<string, mixed> $options options of JobQueue\Worker
     * @throws \ValueError if an option is invalid
     */
    public function __construct(
        private readonly array $transports,
        private readonly SteppedWorker $messenger,
        private readonly UnixSignals $signals,
        private readonly ConsoleTermination $termination,
        private readonly Connections $connections,
        CacheItemPoolInterface $restartSignal,
        ApplicationFiles $files,
        private readonly LoggerInterface $logger,
        PoolSettings $settings,
        array $options,
    ) {
        $this->transportNames = array_combine(array_column($transports, 'queue'), array_keys($transports));
        if ($this->isPolling()) {
            $this->pollStore = new PollStore($settings->transports[0]);
            $store = $this->pollStore->queue;
            $backoff = self::POLL_BACKOFF;
            $output = $this->pollStore->filterLog(...);
        } else {
            $store = array_values($transports)[0]->store;
            $backoff = self::REDELIVERY_BACKOFF;
            $output = 'quiet';
        }
        // Tries are unlimited (0), because Messenger's retry strategy decides when to give up.
        $this->native = new NativeWorker(
            $store,
            // @phpstan-ignore argument.type (the extension validates the options)
            ...$options + ['tries' => 0, 'backoff' => $backoff, 'output' => $output, 'forwardSignals' => true],
        );
        $this->child = new ChildProcess(
            $transports,
            $this->transportNames,
            $this->native,
            $messenger,
            $restartSignal,
            $files,
            $logger,
            $settings,
        );
        $this->handler = $this->isPolling()
            ? (new Poller($this->child, $this->native, $messenger, $logger, $settings))->handlePollJob(...)
            : $this->child->handleMessageJob(...);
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

        // A polling pool names no queues, and so consumes the default queue of its private store.
        $queues = array_column($this->transports, 'queue');
        $status = $this->native
            ->resolver(fn() => $this->handler)
            ->on('child.started', $this->startChild(...))
            ->on('looping', $this->child->beforeNextJob(...))
            ->on('child.stopping', $this->stopChild(...))
            ->on('worker.scaled', $onScaled)
            ->on('queue.long_wait', $this->reportLongWait(...))
            ->on('job.crashed', $this->logCrash(...))
            ->on('job.timed_out', $this->logTimeout(...))
            ->on(
                'store.error',
                fn(Event $event) => $this->logger->error('The jobqueue store failed: {message}', $event->data),
            )
            ->run($queues);
        if ($status !== 0 && !$this->isPolling()) {
            $this->logErrorIfStoreIsBroken();
        }
        if ($status === self::EXIT_INTERRUPTED && $this->pollStore) {
            $this->logger->error('{message} was interrupted. It runs again only if that transport redelivers it.', [
                'message' => $this->pollStore->describeLastMessage(),
            ]);
        }

        return $status;
    }

    /**
     * Tries an arbitrary query through the transport. NativeWorker has already failed, but only the transport's error
     * names Symfony's remedy, such as messenger:setup-transports.
     */
    private function logErrorIfStoreIsBroken(): void
    {
        try {
            array_values($this->transports)[0]->getMessageCount();
        } catch (TransportException $e) {
            $this->logger->error('The jobqueue store failed: {message}', ['message' => $e->getMessage()]);
        }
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
        $this->signals->listenInChild($this->native);
        $this->termination->loadListeners();
        $this->child->start();
    }

    /**
     * A child does not destroy the container when it exits, so MariaDB would log its connections as aborted. All of
     * them are its own, because the worker does not fork with an open connection (rule K5).
     */
    private function stopChild(): void
    {
        // The application's listeners and shutdown functions run first, because they may connect again.
        register_shutdown_function($this->connections->closeAll(...));
        try {
            $this->messenger->stop();
        } finally {
            $this->termination->dispatch();
        }
    }

    private function reportLongWait(Event $event): void
    {
        assert(is_numeric($event->data['wait']));
        $this->messenger->events->dispatch(
            new LongWaitEvent($this->transportNames[(string) $event->queue], (float) $event->data['wait']),
        );
    }

    /** The master hides a crash from the process supervisor, so the application's log has to show it. */
    private function logCrash(Event $event): void
    {
        $this->logger->critical('The process handling message {id} ({name}) crashed.', self::logContext($event));
    }

    /** If Messenger retries the message, it logs only a warning, which Symfony's default logger hides. */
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
}
