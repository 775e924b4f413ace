<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocatorInterface;

/**
 * Decorates a bus's locator of handlers, so that HandlerSequence can call them one at a time.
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
