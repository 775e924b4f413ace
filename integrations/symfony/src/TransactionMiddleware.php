<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\AbstractWorkerMessageEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/**
 * Keeps a message from being acknowledged if its writes through Doctrine are not committed. It ignores other transports' messages.
 *
 * A transaction that a handler leaves open is rolled back, and the message fails. That happens before Messenger's listeners run,
 * because the failure transport may write to the same connection. Without auto-commit, Doctrine always keeps a transaction open.
 * That one is committed if the handlers succeed, and otherwise rolled back.
 *
 * @internal
 */
final class TransactionMiddleware implements MiddlewareInterface
{
    /** @var list<array{AckStamp, Envelope, ?\Throwable}>|null what batch handlers have acknowledged; null unless a handler is running */
    private ?array $heldAcks = null;

    public function __construct(private readonly DoctrineConnections $connections)
    {
    }

    public function handle(Envelope $envelope, StackInterface $stack): Envelope
    {
        if ($this->heldAcks !== null || ! $envelope->last(JobStamp::class) || ! $envelope->last(ReceivedStamp::class)) {
            return $stack->next()->handle($envelope, $stack);
        }
        $levels = $this->connections->transactionLevels();
        $this->heldAcks = [];
        try {
            $envelope = $stack->next()->handle($this->holdAcks($envelope), $stack);
        } catch (\Throwable $e) {
            $abandoned = $this->connections->rollBackAbandoned(keep: $levels);
            $rolledBack = $this->connections->rollBackImplicit() || $abandoned;
            $this->releaseAcks($rolledBack ? $e : null);

            throw $rolledBack ? self::withoutHandledStamps($e) : $e;
        }
        $error = $this->finishTransactions($levels);
        // A batch handler has reported the outcome of its messages already, so throwing would fail one of them twice.
        if (! $this->releaseAcks($error) && $error) {
            throw $error;
        }

        return $envelope;
    }

    /** Commits the writes of Messenger's listeners, which the rollback for a later message would otherwise include. */
    public function afterListeners(AbstractWorkerMessageEvent $event): void
    {
        if ($event->getEnvelope()->last(JobStamp::class)) {
            $this->connections->commitImplicit();
        }
    }

    /**
     * @param array<string, int> $levels the transactions that were open before the handlers ran
     * @return \Throwable|null the reason why their writes were rolled back
     */
    private function finishTransactions(array $levels): ?\Throwable
    {
        try {
            if ($names = $this->connections->rollBackAbandoned(keep: $levels)) {
                throw new LogicException(sprintf(
                    'The handler returned inside a transaction on the Doctrine connection "%s", so its writes were rolled back. '
                    .'Call commit() or rollBack() before returning.',
                    implode('", "', $names),
                ));
            }
            $this->connections->commitImplicit();
        } catch (\Throwable $e) {
            $this->connections->rollBackImplicit();

            return $e;
        }

        return null;
    }

    /** A batch handler acknowledges messages while it runs, possibly before it commits. */
    private function holdAcks(Envelope $envelope): Envelope
    {
        $stamp = $envelope->last(AckStamp::class);

        return ! $stamp ? $envelope : $envelope->with(new AckStamp(function (Envelope $acked, ?\Throwable $e = null) use ($stamp): void {
            if ($this->heldAcks === null) {
                $stamp->ack($acked, $e);
            } else {
                $this->heldAcks[] = [$stamp, $acked, $e];
            }
        }));
    }

    /**
     * Passes the held acknowledgements to the worker, and returns whether there were any.
     *
     * @param \Throwable|null $rollbackCause turns them into failures
     */
    private function releaseAcks(?\Throwable $rollbackCause): bool
    {
        [$acks, $this->heldAcks] = [$this->heldAcks ?? [], null];
        foreach ($acks as [$stamp, $envelope, $e]) {
            if ($rollbackCause) {
                // The worker retries the exception's envelope, and the cause may have that of another message.
                $envelope = $envelope->withoutAll(HandledStamp::class);
                $e = $e ? self::withoutHandledStamps($e) : new LogicException("The batch was rolled back: {$rollbackCause->getMessage()}", 0, $rollbackCause);
            }
            $stamp->ack($envelope, $e);
        }

        return $acks !== [];
    }

    /** A retry skips the handlers that have a HandledStamp, but the rollback may have undone their writes too. */
    private static function withoutHandledStamps(\Throwable $e): \Throwable
    {
        return $e instanceof HandlerFailedException
            ? new HandlerFailedException($e->getEnvelope()->withoutAll(HandledStamp::class), $e->getWrappedExceptions())
            : $e;
    }
}
