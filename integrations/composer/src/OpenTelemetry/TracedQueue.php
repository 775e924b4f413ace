<?php

// SPDX-License-Identifier: MIT
// Pushes jobs inside OpenTelemetry spans. See doc/guides/observability.md.

declare(strict_types=1);

namespace JobQueue\OpenTelemetry;

use JobQueue\Event;
use JobQueue\FlowInfo;
use JobQueue\JobInfo;
use JobQueue\Queue;
use JobQueue\QueueInterface;
use JobQueue\State;
use OpenTelemetry\API\Globals;
use OpenTelemetry\API\Trace\Propagation\TraceContextPropagator;
use OpenTelemetry\API\Trace\SpanInterface;
use OpenTelemetry\API\Trace\SpanKind;
use OpenTelemetry\API\Trace\TracerProviderInterface;

/**
 * Wraps the methods of a Queue that push jobs or flows. Each call creates a producer span, and stores its W3C trace
 * context with each job unless the job's context has a traceparent.
 *
 * The methods take the arguments of the Queue's methods. Options must be passed by name.
 */
final class TracedQueue implements QueueInterface
{
    /** The span of the push() that is in progress, until the first job.pushed event has described its job. */
    private ?SpanInterface $pushSpan = null;

    /** Receives the calls. It is $queue or, after using(), the Queue that writes through that connection. */
    private Queue $target;

    /**
     * Create one TracedQueue for each Queue and reuse it, because it adds a listener to the Queue.
     *
     * @param TracerProviderInterface|null $tracerProvider defaults to the global one
     */
    public function __construct(
        public readonly Queue $queue,
        private readonly ?TracerProviderInterface $tracerProvider = null,
    ) {
        $this->target = $queue;
        // The id, and a queue name that comes from a default, are known only after the push.
        $queue->on('job.pushed', function (Event $event): void {
            if ($this->pushSpan) {
                assert(is_string($event->data['id']) && is_string($event->data['name']));
                Spans::describeJob(
                    $this->pushSpan,
                    'send',
                    (string) $event->queue,
                    $event->data['id'],
                    $event->data['name'],
                );
                $this->pushSpan = null;
            }
        });
    }

    /**
     * Queue::using(), with the same spans.
     *
     * @param \PDO|callable(string, list<int|float|string|null>): array<array<mixed>> $connection
     */
    public function using(\PDO|callable $connection, ?callable $inTransaction = null): self
    {
        $clone = clone $this;
        $clone->target = $this->queue->using($connection, $inTransaction);
        // The listener is bound to the original object, so the clone must share this property with it.
        $clone->pushSpan = &$this->pushSpan;

        return $clone;
    }

    /** Queue::push() in a "send" span. */
    public function push(string|object $job, mixed $payload = null, mixed ...$options): string
    {
        return $this->inSpan(function (SpanInterface $span) use ($job, $payload, $options): string {
            $this->pushSpan = $span;
            try {
                // @phpstan-ignore argument.type (the extension validates the options)
                return $this->target->push($job, $payload, ...self::withTraceContext($options));
            } finally {
                $this->pushSpan = null;
            }
        });
    }

    /**
     * Queue::pushMany() in one "send" span.
     *
     * @param iterable<mixed> $jobs
     * @return list<string>
     */
    public function pushMany(iterable $jobs, ?callable $onChunk = null): array
    {
        return $this->inSpan(function (SpanInterface $span) use ($jobs, $onChunk): array {
            $traced = self::tracedJobs($span, $jobs);

            // An array must stay one, or a PushIncomplete would lack the results of the jobs that were not sent.
            return $this->target->pushMany(is_array($jobs) ? iterator_to_array($traced) : $traced, $onChunk);
        });
    }

    /**
     * Queue::chain() in one "send" span.
     *
     * @param iterable<mixed> $jobs
     */
    public function chain(iterable $jobs, mixed ...$options): string
    {
        return $this->createFlow($this->target->chain(...), $jobs, $options);
    }

    /**
     * Queue::batch() in one "send" span.
     *
     * @param iterable<mixed> $jobs
     */
    public function batch(iterable $jobs, mixed ...$options): string
    {
        return $this->createFlow($this->target->batch(...), $jobs, $options);
    }

    /**
     * Queue::graph() in one "send" span.
     *
     * @param iterable<mixed> $jobs
     */
    public function graph(iterable $jobs, mixed ...$options): string
    {
        return $this->createFlow($this->target->graph(...), $jobs, $options);
    }

    public function signal(string $id, string $name, mixed $value = null, ?string $key = null): bool
    {
        return $this->target->signal($id, $name, $value, $key);
    }

    public function cancel(
        array|string|null $ids = null,
        ?string $queue = null,
        State|string|null $state = null,
        ?string $name = null,
        ?string $tag = null,
        ?string $arg = null,
        ?string $group = null,
        ?string $reason = null,
        ?string $search = null,
        \DateTimeInterface|\DateInterval|int|float|null $olderThan = null,
        \DateTimeInterface|\DateInterval|int|float|null $newerThan = null,
        ?string $worker = null,
        ?int $largerThan = null,
        bool $all = false,
        bool $dryRun = false,
        bool $hard = false,
    ): int {
        // @phpstan-ignore argument.type (both methods have the same parameters)
        return $this->target->cancel(...func_get_args());
    }

    public function find(string $id): ?JobInfo
    {
        return $this->target->find($id);
    }

    public function preview(string $id): mixed
    {
        return $this->target->preview($id);
    }

    public function wait(string $id, \DateInterval|int|float $timeout): mixed
    {
        return $this->target->wait($id, $timeout);
    }

    public function findFlow(string $id): ?FlowInfo
    {
        return $this->target->findFlow($id);
    }

    public function flowResult(string $id, string|int|null $key = null): mixed
    {
        return $this->target->flowResult($id, $key);
    }

    /**
     * @param iterable<mixed> $jobs
     * @param array<mixed> $options
     */
    private function createFlow(\Closure $create, iterable $jobs, array $options): string
    {
        return $this->inSpan(static function (SpanInterface $span) use ($create, $jobs, $options): string {
            foreach (['then', 'catch', 'finally'] as $callback) {
                if (isset($options[$callback])) {
                    $options[$callback] = self::tracedJob($options[$callback]);
                }
            }
            $id = $create(self::tracedJobs($span, $jobs), ...$options);
            assert(is_string($id));

            return $id;
        });
    }

    /**
     * @template T
     * @param callable(SpanInterface): T $push
     * @return T
     */
    private function inSpan(callable $push): mixed
    {
        $provider = $this->tracerProvider ?? Globals::tracerProvider();
        $span = Spans::builder($provider, 'send')->setSpanKind(SpanKind::KIND_PRODUCER)->startSpan();
        $scope = $span->activate();
        try {
            return $push($span);
        } catch (\Throwable $error) {
            Spans::recordError($span, $error);
            throw $error;
        } finally {
            $scope->detach();
            $span->end();
        }
    }

    /**
     * @param iterable<mixed> $jobs
     * @return \Generator<mixed>
     */
    private static function tracedJobs(SpanInterface $span, iterable $jobs): \Generator
    {
        $count = 0;
        foreach ($jobs as $key => $job) {
            $span->setAttribute('messaging.batch.message_count', ++$count);
            yield $key => self::tracedJob($job);
        }
    }

    /**
     * Adds the trace context to a job object, a job name or an array [job, payload, ...options]. Any other value is
     * returned unchanged, for the Queue to validate.
     */
    private static function tracedJob(mixed $job): mixed
    {
        $item = is_object($job) || is_string($job) ? [$job] : $job;

        return is_array($item) ? self::withTraceContext($item) : $item;
    }

    /**
     * Adds the current span to push options. An invalid context is left for the push to reject.
     *
     * @param array<mixed> $options
     * @return array<mixed>
     */
    private static function withTraceContext(array $options): array
    {
        $context = $options['context'] ?? [];
        if (is_array($context) && !isset($context['traceparent'])) {
            // The global propagator is not used because it also adds baggage, which could exceed
            // the size limit of a job's context and fail the push.
            TraceContextPropagator::getInstance()->inject($context);
            $options['context'] = $context;
        }

        return $options;
    }
}
