<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Symfony\Transport;
use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Worker;
use Symfony\Component\RateLimiter\RateLimiterFactoryInterface;

/**
 * Runs Messenger's own worker one loop iteration (a turn) at a time, because in a child process the pool owns the main loop.
 *
 * Worker::run() is the only public entry point. Each turn calls it again, and ends when the worker polls an Inbox for the second
 * time, which throws EndOfTurn.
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
    private readonly SingleMessageBus $bus;
    private readonly IsolatingDispatcher $events;

    /**
     * @param array<string, Transport> $transports by name
     * @param array<string, RateLimiterFactoryInterface> $rateLimiters by transport name
     */
    public function __construct(
        array $transports,
        MessageBusInterface $bus,
        EventDispatcherInterface $events,
        LoggerInterface $logger,
        array $rateLimiters,
    ) {
        $this->bus = new SingleMessageBus($bus);
        $this->events = new IsolatingDispatcher($events, $this->bus, $logger);
        $this->inboxes = array_map(fn(Transport $transport) => new Inbox($transport, $this->events), $transports);
        $this->worker = new Worker($this->inboxes, $this->bus, $this->events, $logger, $rateLimiters);
    }

    /** Dispatches WorkerStartedEvent. */
    public function start(): void
    {
        $this->turn(null);
    }

    /**
     * @param \Throwable|null $failure makes the message fail with this error instead of being handled
     * @throws \Throwable if Messenger has neither finished the message nor sent it for a retry
     */
    public function handle(string $transportName, Envelope $envelope, ?\Throwable $failure): void
    {
        $this->bus->failure = $failure;
        try {
            $this->turn([$transportName => [$envelope]]);
            if ($this->events->retryError) {
                throw $this->events->retryError;
            }
        } finally {
            $this->events->retryError = null;
        }
    }

    /** Dispatches the WorkerRunningEvent of an idle worker. */
    public function idle(): void
    {
        $this->turn([]);
    }

    /** Dispatches WorkerStoppedEvent, unless the worker has stopped already. */
    public function stop(): void
    {
        if (! $this->stopped) {
            $this->worker->stop();
            $this->turn(null);
        }
    }

    /** @param array<string, list<Envelope>>|null $envelopes by transport name; null ends the turn at the first poll */
    private function turn(?array $envelopes): void
    {
        foreach ($this->inboxes as $name => $inbox) {
            $inbox->envelopes = $envelopes === null ? null : $envelopes[$name] ?? [];
        }
        try {
            $this->worker->run(['sleep' => 0]);
            $this->stopped = true;
        } catch (EndOfTurn) {
        }
    }
}
