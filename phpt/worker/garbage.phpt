--TEST--
A finished job is freed without the cycle collector, however it ends (rule G16)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
zend.exception_ignore_args=0
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$handlers = [
    'succeed' => fn (Job $job, array $payload) => $payload,
    'throw' => fn (Job $job) => throw new DomainException('refused'),
    'fail' => fn (Job $job) => $job->fail(new DomainException('refused')),
    'release' => fn (Job $job) => $job->deliveries > 1 ? null : $job->release(0, new DomainException('busy')),
    'defer' => fn (Job $job) => $job->defer(fn () => $job->id),
    'fail_step' => fn (Job $job) => $job->step('charge', fn () => throw new DomainException($job->id)),
    'undo' => function (Job $job): void {
        $job->step('charge', fn () => $job->id, undo: fn () => $job->id);
        $job->fail(new DomainException('declined'));
    },
    'call' => fn (Job $job, array $payload) => $job->call('child', 'succeed', $payload),
];
$worker = new Worker($queue, processes: 1, tries: 2, backoff: 0);
foreach ($handlers as $name => $handler) {
    $worker->handle($name, $handler, failed: fn () => null);
    $queue->push($name, ['rows' => 'text']);
}
$jobs = new WeakMap();
$worker->middleware(function (Job $job, mixed $payload, callable $next) use ($jobs): mixed {
    $jobs[$job] = $job->name;

    return $next();
});
$worker->on('child.started', fn () => gc_disable());
$worker->on('job.exception', fn () => null);
$worker->on('child.stopping', fn () => record($dsn, 'in memory: ' . json_encode(iterator_to_array($jobs, false))));
work($worker);
echo implode("\n", ledger($dsn)), "\n", count($queue->jobs(state: 'dead')), " dead\n";
?>
--EXPECT--
in memory: []
4 dead
