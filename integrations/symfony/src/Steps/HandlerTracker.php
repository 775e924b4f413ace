<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocatorInterface;

/**
 * Decorates a bus's locator of handlers, so that the handlers of a message can be called one at a time.
 *
 * Messenger calls all handlers in one loop, which a handler that is suspended in a step (see Steps) would end for the
 * others too. SuspensionBoundary therefore sets `takesOneHandler` on the JobStamp before each call. This class then
 * returns only the next handler, and keeps that one and the remaining ones on the stamp.
 *
 * @internal
 */
final class HandlerTracker implements HandlersLocatorInterface
{
    public function __construct(private readonly HandlersLocatorInterface $handlers) {}

    public function getHandlers(Envelope $envelope, mixed ...$arguments): iterable
    {
        $stamp = $envelope->last(JobStamp::class);
        if (!$stamp?->takesOneHandler) {
            return $this->handlers->getHandlers($envelope, ...$arguments);
        }
        $stamp->takesOneHandler = false;
        if (!$stamp->nextHandlers) {
            $handlers = $this->handlers->getHandlers($envelope, ...$arguments);
            $stamp->nextHandlers = iterator_to_array($handlers, preserve_keys: false);
        }
        $stamp->handler = array_shift($stamp->nextHandlers);

        return $stamp->handler ? [$stamp->handler] : [];
    }
}
