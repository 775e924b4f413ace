--TEST--
A callback that contains yield is rejected or fails its job (rule D9)
--DESCRIPTION--
work() runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Queue, Worker};

function lazy() { yield; }
#[AsJob('lazy')]
class LazyJob { public function handle() { yield; } }
class LazyHook { public function handle() {} public function failed() { yield; } }

$queue = new Queue(store());
$worker = new Worker($queue);
print_exception(fn () => $worker->handle('a', 'lazy'));
foreach ([
    fn () => $worker->handle('b', LazyJob::class),
    fn () => $worker->handle('c', LazyHook::class),
    fn () => $worker->handle('d', fn () => null, failed: lazy(...)),
    fn () => $worker->register(LazyJob::class),
    fn () => $worker->middleware(fn () => yield),
    fn () => $worker->on('job.processing', 'lazy'),
    fn () => $queue->on('job.pushed', 'lazy'),
] as $register) {
    echo exception_class($register), "\n";
}

$cases = ['wrapped', 'resolved', 'middleware', 'listener', 'deferred']; // a failed cleanup stops an inline worker
foreach ([0, 1] as $processes) {
    $ids = array_map(fn ($name) => $queue->push($name, tries: 1), $cases);
    work((new Worker($queue, processes: $processes))
        ->handle('wrapped', fn () => lazy())
        ->handle('deferred', fn ($job) => $job->defer('lazy'))
        ->resolver(fn ($name) => $name === 'resolved' ? lazy(...) : fn () => null)
        ->middleware(fn ($job, $payload, $next) => $job->name === 'middleware' ? lazy() : $next($job, $payload))
        ->on('job.processing', fn ($event) => $event->job->name === 'listener' ? lazy() : null));
    echo implode(' ', array_map(fn ($id) => $queue->find($id)?->lastError['class'] ?? 'acknowledged', $ids)), "\n";
}
?>
--EXPECTF--
TypeError: lazy() at %s:5 is a generator, so calling it does not run its body; use return instead of yield
TypeError
TypeError
TypeError
TypeError
TypeError
TypeError
TypeError
TypeError TypeError TypeError TypeError TypeError
TypeError TypeError TypeError TypeError TypeError
