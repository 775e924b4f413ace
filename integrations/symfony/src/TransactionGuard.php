<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\UncommittedTransaction;
use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\RuntimeException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/**
 * Rolls back the transactions that handlers and listeners leave open on Doctrine's connections, in every worker that
 * consumes a jobqueue transport.
 *
 * As a middleware, it also fails a message whose handler has returned inside a transaction that it began, because its
 * writes are lost. As a subscriber, it cleans up after the other listeners of each event.
 *
 * @internal
 */
final class TransactionGuard implements MiddlewareInterface, EventSubscriberInterface
{
    private bool $active = false;

    /**
     * @var list<array{AckStamp, Envelope, ?\Throwable}>|null what batch handlers have acknowledged; null unless a
     *     handler is running
     */
    private ?array $heldAcks = null;

    public function __construct(
        private readonly Connections $connections,
        private readonly Transports $transports,
        private readonly LoggerInterface $logger,
    ) {}

    public static function getSubscribedEvents(mixed ...$arguments): array
    {
        return [
            WorkerStartedEvent::class => [['onStarted', PHP_INT_MAX], ['afterListeners', PHP_INT_MIN]],
            WorkerRunningEvent::class => [['afterListeners', PHP_INT_MIN], ['keepAlive', PHP_INT_MIN]],
            WorkerMessageHandledEvent::class => ['afterListeners', PHP_INT_MIN],
            // Messenger sends the message to the failure transport at -100, which may use the same connection.
            WorkerMessageFailedEvent::class => [
                ['afterListeners', -99],
                ['afterFailureTransport', -101],
                ['afterListeners', PHP_INT_MIN],
            ],
        ];
    }

    public function onStarted(WorkerStartedEvent $event): void
    {
        /** @var list<string> $names */
        $names = $event->getWorker()->getMetadata()->getTransportNames();
        $this->active = array_filter($names, fn(string $name) => $this->transports->find($name) !== null) !== [];
        if ($this->active) {
            $this->connections->ignoreOpenTransactions();
        }
    }

    public function keepAlive(): void
    {
        if ($this->active) {
            $this->connections->keepAlive();
        }
    }

    /** Returns whether a transaction was rolled back. */
    public function afterListeners(object $event): bool
    {
        // After a message, a batch handler may still hold objects that it has not flushed.
        return $this->active &&
            $this->rollBack(clear: !($event instanceof WorkerRunningEvent) || $event->isWorkerIdle());
    }

    /** A rollback may discard the copy in the failure transport, so the message then stays as a dead job. */
    public function afterFailureTransport(WorkerMessageFailedEvent $event): void
    {
        $rolledBack = $this->afterListeners($event);
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if ($rolledBack && $stamp && !$event->willRetry()) {
            $stamp->failure = $event->getThrowable();
        }
    }

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        if (!$this->active || $this->heldAcks !== null || !$envelope->last(ConsumedByWorkerStamp::class)) {
            return $stack->next()->handle($envelope, $stack);
        }
        $this->heldAcks = [];
        try {
            return $this->runHandlers($envelope, $stack);
        } finally {
            $this->heldAcks = null;
        }
    }

    private function runHandlers(Envelope $envelope, StackInterface $stack): Envelope
    {
        try {
            $result = $stack->next()->handle($this->holdAcks($envelope), $stack);
        } catch (\Throwable $e) {
            $rolledBack = array_filter($this->rollBack(clear: true)) !== [];
            $this->releaseAcks(
                $rolledBack ? new RuntimeException("The batch was rolled back: {$e->getMessage()}", 0, $e) : null,
            );

            // A retry skips the handlers that have a HandledStamp, but the rollback may have undone the writes of this
            // attempt's.
            throw $rolledBack && $e instanceof HandlerFailedException
                ? new HandlerFailedException($envelope, $e->getWrappedExceptions())
                : $e;
        }

        $names = array_keys(array_filter($this->rollBack(clear: false)));
        $cause = $names ? new UncommittedTransaction(implode(', ', $names)) : null;
        $error = $cause ? new UnrecoverableMessageHandlingException($cause->getMessage(), 0, $cause) : null;
        // A batch handler has reported the outcome of its messages already, so throwing would fail one of them twice.
        if (!$this->releaseAcks($error) && $error) {
            throw $error;
        }

        return $result;
    }

    /**
     * @param bool $clear whether the entity managers are cleared even if no explicit transaction was open
     * @return array<string, bool> see Connections::rollBack()
     */
    private function rollBack(bool $clear): array
    {
        $ended = $this->connections->rollBack();
        $this->connections->resetManagers($clear || array_filter($ended));
        foreach (array_keys(array_filter($ended)) as $name) {
            $this->logger->error('Rolled back a transaction that was left open on the connection "{connection}".', [
                'connection' => $name,
            ]);
        }

        return $ended;
    }

    /** A batch handler acknowledges messages while it runs, possibly before it commits. */
    private function holdAcks(Envelope $envelope): Envelope
    {
        $stamp = $envelope->last(AckStamp::class);

        if (!$stamp) {
            return $envelope;
        }

        return $envelope->with(
            new AckStamp(function (Envelope $acked, ?\Throwable $e = null) use ($stamp): void {
                if ($this->heldAcks === null) {
                    $stamp->ack($acked, $e);
                } else {
                    $this->heldAcks[] = [$stamp, $acked, $e];
                }
            }),
        );
    }

    /**
     * Passes the held acknowledgements to the worker, and returns whether there were any. An error turns them into
     * failures.
     */
    private function releaseAcks(?\Throwable $error): bool
    {
        foreach ($this->heldAcks ?? [] as [$stamp, $envelope, $e]) {
            $stamp->ack($error ? $envelope->withoutAll(HandledStamp::class) : $envelope, $e ?? $error);
        }

        return (bool) $this->heldAcks;
    }
}
