<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/**
 * Refuses DispatchAfterCurrentBusStamp inside Steps::step(). Messenger drops such a message if the handler fails later.
 * The retry would skip the finished step, so the message would never be sent.
 *
 * @internal
 */
final class DeferredDispatchGuard implements MiddlewareInterface
{
    public function __construct(private readonly CurrentMessage $current) {}

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        if ($envelope->last(ChildStamp::class)) {
            // Steps::call() sends this message itself, and needs it to pass through the middleware now.
            $envelope = $envelope->withoutAll(DispatchAfterCurrentBusStamp::class);
        } elseif ($this->current->step !== null && $envelope->last(DispatchAfterCurrentBusStamp::class)) {
            throw new UnrecoverableMessageHandlingException(
                sprintf(
                    'Step "%s" cannot dispatch %s with DispatchAfterCurrentBusStamp, ' .
                        'because a later failure would lose it. ' .
                        'Remove the stamp, or dispatch it after the last step.',
                    $this->current->step,
                    $envelope->getMessage()::class,
                ),
            );
        }

        return $stack->next()->handle($envelope, $stack);
    }
}
