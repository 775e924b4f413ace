<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;

/**
 * A timeout, exit() or a crash ends the process before Messenger can record a failure. The next delivery fails here
 * instead of being handled, so that Messenger's retry strategy, failure transport and listeners apply.
 *
 * Transport::receive() finds such an attempt in the job's history, and puts its error into
 * JobStamp::$previousAttemptError.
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
