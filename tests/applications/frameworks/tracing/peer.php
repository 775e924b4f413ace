<?php
// SPDX-License-Identifier: MIT
// Usage: peer.php VENDOR_DIRECTORY DSN OUTPUT_FILE (push METHOD NAME | work PROCESSES)
// The PHP side of test_tracing.py. It appends spans and Sentry's events to the file as JSON lines, like peer.py.
use JobQueue\{FailureLogger, Job, Queue, SentryScope, Worker};
use JobQueue\OpenTelemetry\{TracedQueue, WorkerTracing};

[, $vendor, $dsn, $output, $command] = $argv;
$tracer = require __DIR__ . '/sdk.php';

final class Transport implements Sentry\Transport\TransportInterface
{
    public function send(Sentry\Event $event): Sentry\Transport\Result
    {
        $classes = array_map(fn ($exception) => $exception->getType(), $event->getExceptions());
        write(['name' => 'sentry', 'exceptions' => $classes, 'tags' => (object) $event->getTags(), 'user' => $event->getUser()?->getId(), 'breadcrumbs' => count($event->getBreadcrumbs())]);
        return $this->close();
    }

    public function close(?int $timeout = null): Sentry\Transport\Result
    {
        return new Sentry\Transport\Result(Sentry\Transport\ResultStatus::success());
    }
}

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
            'using' => $traced->using(new PDO($dsn))->push($name, context: $context),
            'many' => $traced->pushMany([$name, [$name, 1], [$name, 2, 'context' => $context]]),
            'chain', 'batch' => $traced->$method([$name, [$name, 1]], then: $name),
            'graph' => $traced->graph(['a' => $name, 'b' => [$name, 'after' => 'a']], finally: [$name, 1]),
        };
    } catch (ValueError) {
    }
    $scope->detach();
    $span->end();
    exit;
}

$tracer->spanBuilder('startup')->startSpan()->end();
$worker = new Worker($queue, processes: (int) $argv[5], tries: 1, timeoutGrace: 30);
$worker->middleware(new SentryScope());
$worker->handle('works', fn (Job $job) => $tracer->spanBuilder('query')->setAttribute('tenant', $job->context['tenant'] ?? '')->startSpan()->end());
$worker->handle('throws', fn () => throw new DomainException('no stock'));
$worker->handle('fails', fn (Job $job) => $job->fail('no stock'));
$worker->handle('sleeps', fn () => sleep(60), timeout: 1);
$worker->handle('calls', fn (Job $job) => $job->call('child', 'works', context: $job->context));
$worker->handle('fatal', fn () => eval('final abstract class Invalid {}'));
$worker->handle('tags', function (): void {
    Sentry\configureScope(fn ($scope) => $scope->setUser(['id' => 7])->setTag('tenant', 'acme'));
    Sentry\addBreadcrumb('order');
    Sentry\SentrySdk::getCurrentHub()->pushScope();
    throw new DomainException('no stock');
});
$worker->on('child.started', fn () => Sentry\configureScope(fn ($scope) => $scope->setTag('role', 'worker')));
Sentry\init(['dsn' => 'http://key@localhost/1', 'transport' => new Transport(), 'default_integrations' => false]);
FailureLogger::attach($worker, new Monolog\Logger('jobs', [new Sentry\Monolog\Handler(Sentry\SentrySdk::getCurrentHub(), Monolog\Level::Error)]));
WorkerTracing::attach($worker)->run(stopWhenEmpty: true);
