<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;

/**
 * Fails the delivery that reports an abort, instead of handling it (see EarlierAttempts).
 *
 * @internal
 */
final class AbortMiddleware implements MiddlewareInterface
{
    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        $abort = $envelope->last(ConsumedByWorkerStamp::class)
            ? $envelope->last(JobStamp::class)?->previousAttemptError
            : null;
        if ($abort) {
            throw $abort;
        }

        return $stack->next()->handle($envelope, $stack);
    }
}
