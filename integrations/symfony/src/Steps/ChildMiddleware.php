<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/**
 * Keeps the bus from sending a child message.
 *
 * The child goes through the bus only to get the stamps of the application's middleware. Steps::call() then stores it
 * once, whereas the bus would send it again each time that the parent's handler runs.
 *
 * @internal
 */
final class ChildMiddleware implements MiddlewareInterface
{
    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        return $envelope->last(ChildStamp::class) ? $envelope : $stack->next()->handle($envelope, $stack);
    }
}
