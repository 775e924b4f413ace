<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Transport\Receiver\KeepaliveReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\ReceiverInterface;
use Symfony\Component\Messenger\Worker;
use Symfony\Component\RateLimiter\RateLimiterFactoryInterface;

/**
 * Runs Messenger's own worker one turn at a time, because in a child process of jobqueue:work the extension owns the
 * main loop. The worker reads from an Inbox in place of each transport.
 *
 * Messenger has no public method that handles one message. A copy of its private ones would differ from
 * messenger:consume in its events, retries and rate limits with every release. Each turn therefore calls Worker::run()
 * again, and ends when the worker polls an Inbox for the second time, which throws EndOfTurn.
 *
 * @internal
 */
final class SteppedWorker
{
    public readonly Worker $worker;

    /** Whether the worker has left its loop, because stop() was called on it. */
    public bool $stopped = false;

    /** @var array<string, Inbox> by transport name */
    private readonly array $inboxes;
    private readonly WorkerBus $bus;
    public readonly IsolatingDispatcher $events;

    /** @var array{ReceiverInterface, Envelope}|null the message that poll() is handling, and its transport */
    private ?array $polled = null;

    /**
     * @param array<string, ReceiverInterface> $transports by name
     * @param array<string, RateLimiterFactoryInterface> $rateLimiters by transport name
     */
    public function __construct(
        array $transports,
        MessageBusInterface $bus,
        EventDispatcherInterface $events,
        LoggerInterface $logger,
        array $rateLimiters,
        private readonly PoolSettings $settings,
    ) {
        $this->bus = new WorkerBus($bus, $logger);
        $this->events = new IsolatingDispatcher($events, $this->bus, $logger, $settings);
        $this->inboxes = array_map(
            fn(ReceiverInterface $transport) => new Inbox($transport, $this->events),
            $transports,
        );
        $this->worker = new Worker($this->inboxes, $this->bus, $this->events, new WorkerLogger($logger), $rateLimiters);
    }

    /** Dispatches WorkerStartedEvent. */
    public function start(): void
    {
        $this->turnWithoutPolling();
    }

    /**
     * Passes one message through the worker, as if it had come from that transport.
     *
     * @throws \Throwable if Messenger has neither finished the message nor sent it for a retry
     */
    public function handle(string $transportName, Envelope $envelope): void
    {
        $this->turn([$transportName => fn() => [$envelope]]);
    }

    /**
     * Handles the ready messages of a transport that is not jobqueue's, and returns whether there were any.
     *
     * @param \Closure(Envelope): void $beforeMessage
     * @throws \Throwable if the transport fails, or as handle() does
     */
    public function poll(\Closure $beforeMessage): bool
    {
        $received = false;
        $source = function (ReceiverInterface $transport) use (&$received, $beforeMessage): \Generator {
            // @phpstan-ignore arguments.count (Symfony 8.1 has the parameter, and earlier versions ignore it)
            foreach ($transport->get($this->settings->fetchSize) as $envelope) {
                $received = true;
                $beforeMessage($envelope);
                $this->forgetListenerFailure();
                $this->polled = [$transport, $envelope];
                try {
                    yield $envelope;
                } finally {
                    $this->polled = null;
                }
            }
        };
        $this->turn(array_map(static fn() => $source, $this->inboxes));

        return $received;
    }

    /**
     * Tells the transport that poll() is still handling its message. Worker::keepalive() would need an interface on the
     * Inbox that Symfony 6.4 lacks.
     */
    public function keepalive(): void
    {
        if ($this->polled && $this->polled[0] instanceof KeepaliveReceiverInterface) {
            $this->polled[0]->keepalive($this->polled[1], $this->settings->keepalive);
        }
    }

    /** Lets the worker find no message, so that it flushes its batch handlers or dispatches WorkerRunningEvent. */
    public function idle(): void
    {
        $this->turn([]);
    }

    /** Resets hasBegunMessage(). */
    public function beginJob(): void
    {
        $this->events->received = false;
    }

    /** Returns whether Messenger has begun to handle a message since beginJob(). */
    public function hasBegunMessage(): bool
    {
        return $this->events->received;
    }

    public function takeRunningListenerError(): ?\Throwable
    {
        $error = $this->events->runningListenerError;
        $this->events->runningListenerError = null;

        return $error;
    }

    /** Dispatches WorkerStoppedEvent, unless the worker has stopped already. */
    public function stop(): void
    {
        if (!$this->stopped && $this->events->started) {
            $this->worker->stop();
            $this->turnWithoutPolling();
        }
    }

    /**
     * Runs one turn, in which the worker can poll each transport once.
     *
     * @param array<string, \Closure(ReceiverInterface): iterable<Envelope>> $sources by transport name, the function
     *     that supplies its messages. Other transports appear empty.
     */
    private function turn(array $sources): void
    {
        foreach ($this->inboxes as $name => $inbox) {
            $inbox->source = $sources[$name] ?? static fn() => [];
        }
        $this->runWorker();
    }

    /** Lets the worker only start or stop. An Inbox without a source throws EndOfTurn at the first poll. */
    private function turnWithoutPolling(): void
    {
        foreach ($this->inboxes as $inbox) {
            $inbox->source = null;
        }
        $this->runWorker();
    }

    private function runWorker(): void
    {
        $this->forgetListenerFailure();
        try {
            $this->worker->run(['sleep' => 0, 'bus_name' => $this->settings->bus]);
            $this->stopped = true;
        } catch (EndOfTurn) {
            // This is the normal end of a turn.
        } finally {
            $error = $this->takeRetryError();
        }
        if ($error) {
            throw $error;
        }
    }

    /** The exception of a WorkerMessageReceivedEvent listener must not fail the next message too. */
    private function forgetListenerFailure(): void
    {
        $this->bus->failure = null;
    }

    private function takeRetryError(): ?\Throwable
    {
        $error = $this->events->retryError;
        $this->events->retryError = null;
        $this->events->unsentMessages = [];

        return $error;
    }
}
