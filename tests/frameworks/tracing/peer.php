<?php
// SPDX-License-Identifier: MIT
// Usage: peer.php VENDOR_DIRECTORY DSN OUTPUT_FILE (push METHOD NAME | work PROCESSES)
// The PHP side of test_tracing.py. It appends spans and Sentry's events to the file as JSON lines, like peer.py.
use JobQueue\{FailureLogger, Job, Queue, Worker};
use JobQueue\OpenTelemetry\{TracedQueue, WorkerTracing};
use OpenTelemetry\API\Common\Time\Clock;
use OpenTelemetry\SDK\Common\Future\{CancellationInterface, CompletedFuture, FutureInterface};
use OpenTelemetry\SDK\Sdk;
use OpenTelemetry\SDK\Trace\{SpanExporterInterface, TracerProvider};
use OpenTelemetry\SDK\Trace\SpanProcessor\BatchSpanProcessor;

[, $vendor, $dsn, $output, $command] = $argv;
(require "$vendor/autoload.php")->addPsr4('JobQueue\\', __DIR__ . '/../../../integrations/composer/src');

function write(array $record): void
{
    file_put_contents($GLOBALS['output'], json_encode($record) . "\n", FILE_APPEND);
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

final class Transport implements Sentry\Transport\TransportInterface
{
    public function send(Sentry\Event $event): Sentry\Transport\Result
    {
        $classes = array_map(fn ($exception) => $exception->getType(), $event->getExceptions());
        write(['name' => 'sentry', 'exceptions' => $classes]);
        return $this->close();
    }

    public function close(?int $timeout = null): Sentry\Transport\Result
    {
        return new Sentry\Transport\Result(Sentry\Transport\ResultStatus::success());
    }
}

// With this delay, spans are exported only by a flush.
$provider = new TracerProvider(new BatchSpanProcessor(new Exporter(), Clock::getDefault(), scheduledDelayMillis: 600_000));
Sdk::builder()->setTracerProvider($provider)->setAutoShutdown(true)->buildAndRegisterGlobal();
$tracer = $provider->getTracer('test');
$queue = new Queue($dsn, ['queue' => 'mail']);

if ($command === 'push') {
    [$method, $name] = array_slice($argv, 5);
    $traced = new TracedQueue($queue);
    $span = $tracer->spanBuilder('request')->startSpan();
    $scope = $span->activate();
    $context = ['tenant' => 'acme'];
    try {
        match ($method) {
            'push' => $traced->push($name, context: $context),
            'many' => $traced->pushMany([$name, [$name, 1], [$name, 2, 'context' => $context]]),
            'chain', 'batch' => $traced->$method([$name, [$name, 1]], then: $name),
            'flow' => $traced->flow(['a' => $name, 'b' => [$name, 'after' => 'a']], finally: [$name, 1]),
            'statement' => (function () use ($traced, $name, $dsn): void {
                $traced->queue->migrate();
                [$sql, $parameters] = $traced->pushStatement($name);
                (new PDO($dsn))->prepare($sql)->execute($parameters);
            })(),
        };
    } catch (ValueError) {
    }
    $scope->detach();
    $span->end();
    exit;
}

$tracer->spanBuilder('startup')->startSpan()->end();
$worker = new Worker($queue, processes: (int) $argv[5], tries: 1, timeoutGrace: 30);
$worker->handle('works', fn (Job $job) => $tracer->spanBuilder('query')->setAttribute('tenant', $job->context['tenant'] ?? '')->startSpan()->end());
$worker->handle('throws', fn () => throw new DomainException('no stock'));
$worker->handle('fails', fn (Job $job) => $job->fail('no stock'));
$worker->handle('sleeps', fn () => sleep(60), timeout: 1);
$worker->handle('fatal', fn () => eval('final abstract class Invalid {}'));
Sentry\init(['dsn' => 'http://key@localhost/1', 'transport' => new Transport(), 'default_integrations' => false]);
FailureLogger::attach($worker, new Monolog\Logger('jobs', [new Sentry\Monolog\Handler(Sentry\SentrySdk::getCurrentHub(), Monolog\Level::Error)]));
WorkerTracing::attach($worker)->run(stopWhenEmpty: true);
