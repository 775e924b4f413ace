<?php

// SPDX-License-Identifier: MIT
// Runs a worker's jobs inside OpenTelemetry spans. See doc/guides/observability.md.

declare(strict_types=1);

namespace JobQueue\OpenTelemetry;

use JobQueue\Event;
use JobQueue\Worker;
use OpenTelemetry\API\Globals;
use OpenTelemetry\API\Trace\Propagation\TraceContextPropagator;
use OpenTelemetry\API\Trace\Span;
use OpenTelemetry\API\Trace\SpanInterface;
use OpenTelemetry\API\Trace\SpanKind;
use OpenTelemetry\API\Trace\TracerProviderInterface;
use OpenTelemetry\Context\Context;
use OpenTelemetry\Context\ScopeInterface;

/** Runs each attempt in a consumer span that continues the trace of the push. */
final class WorkerTracing
{
    /** The span of the running attempt. */
    private ?SpanInterface $span = null;
    private ?ScopeInterface $scope = null;
    private bool $hasOutcome = false;

    private function __construct(private readonly TracerProviderInterface $provider)
    {
    }

    /**
     * Adds the listeners that create the spans, and returns the worker. Call it once, before run().
     *
     * @param TracerProviderInterface|null $tracerProvider defaults to the global one; it is flushed
     *     whenever a process of the worker becomes idle or exits
     */
    public static function attach(Worker $worker, ?TracerProviderInterface $tracerProvider = null): Worker
    {
        $tracing = new self($tracerProvider ?? Globals::tracerProvider());

        return $worker
            ->on('job.processing', $tracing->start(...))
            ->on('job.processed', $tracing->recordOutcome(...))
            ->on('job.released', $tracing->recordOutcome(...))
            ->on('job.exception', $tracing->recordOutcome(...))
            // Otherwise each child process would inherit the buffered spans and export them again.
            ->on('worker.starting', $tracing->flush(...))
            // The SDK has no timer, so buffered spans would wait for the next job.
            ->on('idle', $tracing->flush(...))
            // A forked child skips the shutdown functions that it inherits, including the one with
            // which the SDK exports its remaining spans.
            ->on('child.started', fn () => register_shutdown_function($tracing->shutDown(...)));
    }

    private function start(Event $event): void
    {
        $job = $event->job;
        assert($job !== null);
        $parent = TraceContextPropagator::getInstance()->extract($job->context, context: Context::getRoot());
        $builder = Spans::builder($this->provider, 'process')
            ->setSpanKind(SpanKind::KIND_CONSUMER)
            ->setParent($parent)
            ->setAttribute('jobqueue.job.attempt', $job->attempt);
        $producer = Span::fromContext($parent)->getContext();
        if ($producer->isValid()) {
            $builder->addLink($producer);
        }
        $this->span = $builder->startSpan();
        Spans::describeJob($this->span, 'process', $job->queue, $job->id, $job->name);
        $this->scope = $this->span->storeInContext($parent)->activate();
        $this->hasOutcome = false;
        $job->defer($this->end(...)); // cleanups run in reverse order, so the span includes the handler's cleanups
    }

    private function recordOutcome(Event $event): void
    {
        $this->hasOutcome = true;
        if ($this->span && $event->name === 'job.exception') {
            $error = $event->data['exception'];
            Spans::recordError($this->span, $error instanceof \Throwable ? $error : null);
        }
    }

    private function end(): void
    {
        if ($this->span && !$this->hasOutcome) { // fail(), exit(), a fatal error or an ignored timeout
            Spans::recordError($this->span, null);
        }
        $this->scope?->detach();
        $this->span?->end();
        $this->span = $this->scope = null;
    }

    private function shutDown(): void
    {
        $this->end(); // after a fatal error, the attempt's span is still open
        $this->flush();
    }

    private function flush(): void
    {
        if (method_exists($this->provider, 'forceFlush')) { // only the SDK's provider has it
            $this->provider->forceFlush();
        }
    }
}
