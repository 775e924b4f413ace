<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocatorInterface;

/**
 * Records which handler of a message is running. Messenger calls each handler before it asks for the next.
 *
 * @internal
 */
final class HandlerTracker implements HandlersLocatorInterface
{
    public function __construct(private readonly HandlersLocatorInterface $handlers) {}

    public function getHandlers(Envelope $envelope): iterable
    {
        $stamp = $envelope->last(JobStamp::class);
        foreach ($this->handlers->getHandlers($envelope) as $handler) {
            if ($stamp) {
                $stamp->handler = $handler;
            }
            yield $handler;
        }
        if ($stamp) {
            $stamp->handler = null;
        }
    }
}
