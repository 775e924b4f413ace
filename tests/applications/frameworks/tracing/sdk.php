<?php
// SPDX-License-Identifier: MIT
// Sets up the OpenTelemetry SDK to append spans to a file as JSON lines, and returns a tracer. The including code sets
// $vendor (Composer's directory) and $output (the file).
use OpenTelemetry\API\Common\Time\Clock;
use OpenTelemetry\SDK\Common\Future\{CancellationInterface, CompletedFuture, FutureInterface};
use OpenTelemetry\SDK\Sdk;
use OpenTelemetry\SDK\Trace\{SpanExporterInterface, TracerProvider};
use OpenTelemetry\SDK\Trace\SpanProcessor\BatchSpanProcessor;

(require "$vendor/autoload.php")->addPsr4('JobQueue\\', __DIR__ . '/../../../../integrations/composer/src');
define('SPAN_FILE', $output);

function write(array $record): void
{
    file_put_contents(SPAN_FILE, json_encode($record) . "\n", FILE_APPEND);
}

final class Exporter implements SpanExporterInterface
{
    public function export(iterable $batch, ?CancellationInterface $cancellation = null): FutureInterface
    {
        foreach ($batch as $span) {
            write([
                'name' => $span->getName(),
                'kind' => ['INTERNAL', 'CLIENT', 'SERVER', 'PRODUCER', 'CONSUMER'][$span->getKind()],
                'trace' => $span->getTraceId(),
                'id' => $span->getSpanId(),
                'parent' => $span->getParentContext()->isValid() ? $span->getParentSpanId() : null,
                'links' => array_map(fn ($link) => $link->getSpanContext()->getSpanId(), $span->getLinks()),
                'status' => strtoupper($span->getStatus()->getCode()),
                'events' => array_map(fn ($event) => $event->getName(), $span->getEvents()),
                'attributes' => $span->getAttributes()->toArray(),
            ]);
        }
        return new CompletedFuture(true);
    }

    public function shutdown(?CancellationInterface $cancellation = null): bool { return true; }
    public function forceFlush(?CancellationInterface $cancellation = null): bool { return true; }
}

// With this delay, spans are exported only by a flush.
$provider = new TracerProvider(new BatchSpanProcessor(new Exporter(), Clock::getDefault(), scheduledDelayMillis: 600_000));
Sdk::builder()->setTracerProvider($provider)->setAutoShutdown(true)->buildAndRegisterGlobal();

return $provider->getTracer('test');
