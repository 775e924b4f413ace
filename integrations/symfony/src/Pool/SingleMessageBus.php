<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/**
 * The message bus of the Messenger worker in a child process.
 *
 * A child must finish one job before it gets the next, so a batch handler cannot collect messages.
 * This bus removes the AckStamp, which makes a batch handler process each message immediately.
 * It also fails a message whose handler left a Doctrine transaction open, because its writes are lost.
 *
 * @internal
 */
final class SingleMessageBus implements MessageBusInterface
{
    /** If set, dispatch() throws this instead of calling the handlers. */
    public ?\Throwable $failure = null;

    public function __construct(private readonly MessageBusInterface $bus, private readonly DoctrineConnections $connections)
    {
    }

    public function dispatch(object $message, array $stamps = []): Envelope
    {
        if ($this->failure) {
            throw $this->failure;
        }

        // The rollback must precede Messenger's listeners: the failure transport may write to the same connection.
        $levels = $this->connections->transactionLevels();
        try {
            $envelope = $this->bus->dispatch(Envelope::wrap($message, $stamps)->withoutAll(AckStamp::class));
        } catch (\Throwable $e) {
            if ($this->connections->rollBackAbandoned(keep: $levels) && $e instanceof HandlerFailedException) {
                // A retry skips the handlers that have a HandledStamp, but the rollback may have undone their writes too.
                throw new HandlerFailedException($e->getEnvelope()->withoutAll(HandledStamp::class), $e->getWrappedExceptions());
            }
            throw $e;
        }
        if ($names = $this->connections->rollBackAbandoned(keep: $levels)) {
            throw new LogicException(sprintf(
                'The handler returned inside a transaction on the Doctrine connection "%s", so its writes were rolled back. '
                .'Call commit() or rollBack() before returning.',
                implode('", "', $names),
            ));
        }

        return $envelope;
    }
}
