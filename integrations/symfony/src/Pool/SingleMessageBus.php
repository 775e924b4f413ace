<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\FlushBatchHandlersStamp;

/**
 * The message bus of the Messenger worker in a child process.
 *
 * A child must finish one job before it gets the next, so a batch handler cannot collect messages.
 * This bus removes the AckStamp, which makes a batch handler process each message immediately.
 *
 * @internal
 */
final class SingleMessageBus implements MessageBusInterface
{
    /** If set, dispatch() throws this instead of calling the handlers. */
    public ?\Throwable $failure = null;

    public function __construct(private readonly MessageBusInterface $bus) {}

    public function dispatch(object $message, array $stamps = []): Envelope
    {
        $envelope = Envelope::wrap($message, $stamps);
        // A flush concerns an earlier message, which is suspended. See StepMiddleware.
        if ($this->failure && !$envelope->last(FlushBatchHandlersStamp::class)) {
            throw $this->failure;
        }

        return $this->bus->dispatch($envelope->withoutAll(AckStamp::class));
    }
}
