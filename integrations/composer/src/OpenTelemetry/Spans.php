<?php

// SPDX-License-Identifier: MIT
// The parts of OpenTelemetry's semantic conventions for messaging that producer and consumer spans share.

declare(strict_types=1);

namespace JobQueue\OpenTelemetry;

use OpenTelemetry\API\Trace\SpanBuilderInterface;
use OpenTelemetry\API\Trace\SpanInterface;
use OpenTelemetry\API\Trace\StatusCode;
use OpenTelemetry\API\Trace\TracerProviderInterface;

/** @internal */
final class Spans
{
    /** @param 'send'|'process' $operation */
    public static function builder(TracerProviderInterface $provider, string $operation): SpanBuilderInterface
    {
        return $provider
            ->getTracer('jobqueue', phpversion('jobqueue') ?: null)
            ->spanBuilder($operation)
            ->setAttributes([
                'messaging.system' => 'jobqueue',
                'messaging.operation.name' => $operation,
                'messaging.operation.type' => $operation,
            ]);
    }

    public static function describeJob(
        SpanInterface $span,
        string $operation,
        string $queue,
        string $id,
        string $name,
    ): void {
        $span->updateName("$operation $queue")->setAttributes([
            'messaging.destination.name' => $queue,
            'messaging.message.id' => $id,
            'jobqueue.job.name' => $name,
        ]);
    }

    /** @param \Throwable|null $error null for a failure without an exception */
    public static function recordError(SpanInterface $span, ?\Throwable $error): void
    {
        $span->setAttribute('error.type', $error ? get_debug_type($error) : '_OTHER');
        $span->setStatus(StatusCode::STATUS_ERROR, $error?->getMessage());
        if ($error) {
            $span->recordException($error);
        }
    }
}
