<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Monitoring;

use JobQueue\OpenTelemetry\WorkerTracing;
use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\FlushBatchHandlersStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

/**
 * Handles a message in an OpenTelemetry span if its transport has the option `tracing`.
 *
 * @internal
 */
final class TracingMiddleware implements MiddlewareInterface
{
    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        $next = static fn() => $stack->next()->handle($envelope, $stack);

        // To flush a batch handler, Messenger dispatches the batch's last message again.
        return $stamp?->job && $stamp->transport->tracing && !$envelope->last(FlushBatchHandlersStamp::class)
            ? WorkerTracing::run(
                $stamp->job,
                RedeliveryStamp::getRetryCountFromEnvelope($envelope) + 1,
                $next,
                HandlerFailedException::class,
            )
            : $next();
    }
}
