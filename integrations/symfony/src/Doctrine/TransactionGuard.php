<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Transport\Transports;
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
    /** Whether the running worker consumes a jobqueue transport. Otherwise this class does nothing. */
    private bool $active = false;

    /** Whether the worker's message is being handled. Any dispatch during that time comes from a handler. */
    private bool $isHandling = false;

    /**
     * The acknowledgements that holdAcks() has delayed: the worker's callback, the message, and its error if any.
     *
     * @var list<array{AckStamp, Envelope, ?\Throwable}>
     */
    private array $heldAcks = [];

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
            // Roll back just before and just after that listener.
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
            // A transaction that is older than the worker, such as one that wraps a test, must stay open.
            $this->connections->ignoreOpenTransactions();
        }
    }

    public function keepAlive(): void
    {
        if ($this->active) {
            $this->connections->keepAlive();
        }
    }

    /** Rolls back what the listeners of $event have left open, and returns whether there was any transaction. */
    public function afterListeners(object $event): bool
    {
        if (!$this->active) {
            return false;
        }
        // Between the messages of a busy worker, the entity managers are not cleared, because a batch handler may
        // still hold entities that it has not flushed.
        $isBetweenMessages = $event instanceof WorkerRunningEvent && !$event->isWorkerIdle();

        return $this->rollBackAndReset(clear: !$isBetweenMessages) !== [];
    }

    /**
     * Rolls back after Messenger has copied a failed message to the failure transport. If that transport is a Doctrine
     * table and a transaction was open, the rollback discards the copy, and the message would be lost. The original is
     * then kept as a dead job.
     */
    public function afterFailureTransport(WorkerMessageFailedEvent $event): void
    {
        $rolledBack = $this->afterListeners($event);
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if ($rolledBack && $stamp && !$event->willRetry()) {
            $stamp->deadJobError = $event->getThrowable();
        }
    }

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        if (!$this->active || $this->isHandling || !$envelope->last(ConsumedByWorkerStamp::class)) {
            return $stack->next()->handle($envelope, $stack);
        }
        $this->isHandling = true;
        try {
            return $this->runHandlers($envelope, $stack);
        } finally {
            $this->isHandling = false;
            $this->heldAcks = [];
        }
    }

    private function runHandlers(Envelope $envelope, StackInterface $stack): Envelope
    {
        try {
            $result = $stack->next()->handle($this->holdAcks($envelope), $stack);
        } catch (\Throwable $e) {
            throw $this->cleanUpAfterException($envelope, $e);
        }
        $this->failIfUncommitted();

        return $result;
    }

    /** Rolls back after a handler has thrown $e, and returns the exception to pass on to the worker. */
    private function cleanUpAfterException(Envelope $original, \Throwable $e): \Throwable
    {
        $leftOpen = self::begunByApplication($this->rollBackAndReset(clear: true));
        if ($leftOpen === []) {
            $this->releaseAcks(rollbackError: null);

            return $e;
        }
        $this->releaseAcks(new RuntimeException("The batch was rolled back: {$e->getMessage()}", 0, $e));

        // The rollback may have discarded the writes of handlers that succeeded. The original envelope lacks their
        // HandledStamps, so the retry runs them again.
        return $e instanceof HandlerFailedException
            ? new HandlerFailedException($original, $e->getWrappedExceptions())
            : $e;
    }

    private function failIfUncommitted(): void
    {
        $leftOpen = self::begunByApplication($this->rollBackAndReset(clear: false));
        if ($leftOpen === []) {
            $this->releaseAcks(rollbackError: null);

            return;
        }
        $cause = new UncommittedTransaction(implode(', ', $leftOpen));
        $error = new UnrecoverableMessageHandlingException($cause->getMessage(), 0, $cause);
        if ($this->heldAcks === []) {
            throw $error;
        }
        // The messages of a batch get the error through their acknowledgements. Throwing too would fail one twice.
        $this->releaseAcks($error);
    }

    /**
     * Rolls back the open transactions, resets the entity managers, and logs what the application has left open.
     *
     * @param bool $clear whether the entity managers are cleared even if the application has left no transaction open
     * @return array<string, bool> by the name of each connection that was rolled back: true if the application began
     *     the transaction, false if Doctrine did because auto-commit is off
     */
    private function rollBackAndReset(bool $clear): array
    {
        $rolledBack = $this->connections->rollBack();
        $leftOpen = self::begunByApplication($rolledBack);
        $this->connections->resetManagers($clear || $leftOpen !== []);
        foreach ($leftOpen as $name) {
            $this->logger->error('Rolled back a transaction that was left open on the connection "{connection}".', [
                'connection' => $name,
            ]);
        }

        return $rolledBack;
    }

    /**
     * @param array<string, bool> $rolledBack the result of rollBackAndReset()
     * @return list<string> the connections on which the application had begun the transaction
     */
    private static function begunByApplication(array $rolledBack): array
    {
        return array_keys(array_filter($rolledBack));
    }

    /**
     * Returns an envelope whose acknowledgements are delayed until releaseAcks(). A batch handler acknowledges messages
     * while it runs, when it is not yet known whether its transaction commits.
     */
    private function holdAcks(Envelope $envelope): Envelope
    {
        $stamp = $envelope->last(AckStamp::class);

        if (!$stamp) {
            return $envelope;
        }

        return $envelope->with(
            new AckStamp(function (Envelope $acked, ?\Throwable $e = null) use ($stamp): void {
                if ($this->isHandling) {
                    $this->heldAcks[] = [$stamp, $acked, $e];
                } else {
                    $stamp->ack($acked, $e);
                }
            }),
        );
    }

    /** Passes the held acknowledgements to the worker. After a rollback, even those that reported success fail. */
    private function releaseAcks(?\Throwable $rollbackError): void
    {
        foreach ($this->heldAcks as [$stamp, $envelope, $handlerError]) {
            if ($rollbackError) {
                $stamp->ack($envelope->withoutAll(HandledStamp::class), $handlerError ?? $rollbackError);
            } else {
                $stamp->ack($envelope, $handlerError);
            }
        }
    }
}
