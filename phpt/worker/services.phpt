--TEST--
The parameters of handlers and failure hooks are filled by their types (rule G6)
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
use JobQueue\{AsJob, Job, JobInfo, Queue, Worker};

interface Missing {}
final class Mailer {}
final class Order {}

/** Like Laravel's container, it builds classes that has() does not report. */
final class Container
{
    public function has(string $id): bool { return in_array($id, [Mailer::class, DateTimeImmutable::class]); }
    public function get(string $id): object { return class_exists($id) ? new $id() : throw new Exception("no entry $id"); }
}

function show(mixed ...$arguments): void { echo implode(', ', array_map(get_debug_type(...), $arguments)), "\n"; }

function worker(Queue $queue): Worker
{
    return (new Worker($queue, processes: 0, tries: 1, output: 'quiet'))
        ->on('job.exception', fn ($event) => print $event->data['exception']->getMessage() . "\n");
}

function run(string $case, callable $handler, mixed $payload = [1], ?object $resolver = new Container(), array $middleware = []): void
{
    echo "$case: ";
    $worker = worker($queue = new Queue('memory:'))->handle('job', $handler)->middleware(...$middleware);
    $resolver && $worker->resolver($resolver);
    $queue->push('job', $payload);
    $worker->runNext();
}

run('untyped', fn ($job, $payload) => show($job, $payload));
run('variadic', fn (Mailer $m, ...$rest) => show($m, ...$rest));
run('any order', fn (Mailer $m, array $payload, Job $job) => show($m, $payload, $job));
run('default', fn (Job $j, array $p, int $n = 1, ?Mailer $m = null, ?Missing $x = null) => show($n, $m, $x));
run('nullable', fn (?Missing $x, Job $job) => show($x));
run('not reported by has()', fn (Order $order) => show($order));
run('missing', fn (Missing $x) => show($x));
run('no resolver', fn (Mailer $m) => show($m), resolver: null);
run('callable resolver', fn (Mailer $m) => show($m), resolver: fn (string $id) => $id === Mailer::class ? new Mailer() : null);
run('queue', fn (JobQueue\QueueInterface $queue) => show($queue), resolver: null);
run('date as payload', fn (Job $job, ?DateTimeImmutable $at) => show($at), payload: null);
run('payload from middleware', fn (Job $job, Order $order) => show($order), resolver: null,
    middleware: [fn (Job $job, $payload, $next) => $next($job, new Order())]);

#[AsJob('send')]
final class Send
{
    public function handle(Mailer $mailer, Job $job): void { show($mailer, $job); $job->fail('no'); }
    public function failed(?Throwable $error, Mailer $mailer, JobInfo $info): void { show($error, $mailer, $info); }
}

echo "job class:\n";
($queue = new Queue('memory:'))->push(new Send());
worker($queue)->resolver(new Container())->register(Send::class)->run(stopWhenEmpty: true);
--EXPECTF--
untyped: JobQueue\Job, array
variadic: Mailer, JobQueue\Job, array
any order: Mailer, array, JobQueue\Job
default: int, Mailer, null
nullable: null
not reported by has(): Order
missing: no entry Missing
no resolver: cannot call {closure%S}() at %s:%d: there is no service Mailer for $m; pass a container that has it to Worker::resolver()
callable resolver: Mailer
queue: JobQueue\Queue
date as payload: null
payload from middleware: Order
job class:
Mailer, JobQueue\Job
JobQueue\RecordedException, Mailer, JobQueue\JobInfo
