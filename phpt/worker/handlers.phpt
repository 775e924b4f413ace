--TEST--
Kinds of handlers, resolvers, registration errors (rules F3, G6)
--DESCRIPTION--
A resolver is a callback or container that supplies the handler for a job name that is not
registered. job_summary() prints NAME STATE REASON LAST_OUTCOME and the counters. REASON is "-"
unless the job is dead.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

class WithHandle { private int $calls = 0; public function handle(Job $job, $payload) { echo 'handle ', ++$this->calls, " $payload\n"; } }
#[JobQueue\AsJob('two')] class Declared { public function handle() { echo "declared two\n"; } }
class WithInvoke { public function __invoke(Job $job, $payload) { echo "invoke $payload\n"; } }
class Statics { public static function run(Job $job, $payload) { echo "static $payload\n"; } public function method(Job $job) { echo "method\n"; } }
class WithDependency { public function __construct(private string $dependency) {} public function handle() { echo "dependency $this->dependency\n"; } }
class Neither {}
class Container { public function has(string $id) { return $id === 'from.container' || $id === WithDependency::class; } public function get(string $id) { return new WithDependency("container $id"); } }

$queue = new Queue('memory:');
$run = function (Worker $worker) { while ($worker->runNext()); };
$worker = new Worker($queue);
$worker->handle('a', 'WithHandle')->handle('b', WithInvoke::class)->handle('c', 'Statics::run')->handle('d', [new Statics, 'method'])
    ->handle('e', new WithInvoke)->handle('f', 'gc_enable')->handle('a', fn () => print("version 2\n"), version: 2);
foreach (['a', 'a', 'b', 'c', 'd', 'e', 'f'] as $i => $name) {
    $queue->push($name, $i);
}
$queue->push('a', version: 2);
$run($worker);
show('backlog', $queue->stats('default')->backlog);

$worker = (new Worker($queue))->resolver(function (string $name) {
    echo "resolving $name\n";
    return ['one' => fn ($job, $payload) => print("closure $payload\n"), 'two' => 'Declared', 'three' => new WithHandle][$name] ?? null;
});
foreach (['one', 'two', 'three'] as $name) {
    $queue->push($name, $name === 'two' ? [] : $name, queue: 'resolved');
}
$id = $queue->push('four', null, queue: 'resolved');
while ($worker->runNext('resolved'));
echo job_summary($queue->find($id)), "\n";

$worker = (new Worker($queue))->resolver(new Container)->handle('registered', WithDependency::class)->handle('service', 'from.container');
foreach (['registered', 'service'] as $name) {
    $queue->push($name, null, queue: 'container');
}
while ($worker->runNext('container'));

print_exception(fn () => $worker->handle('registered', 'strlen'));
print_exception(fn () => (new Worker($queue))->handle('x', 'no_such_thing'));
print_exception(fn () => $worker->handle('x', Neither::class));
print_exception(fn () => $worker->handle('x', [new Statics, 'nothing']));
print_exception(fn () => (new Worker($queue))->handle('x', 'strlen', version: 0));
print_exception(fn () => $worker->handle('x', 'strlen', asyncConcurrency: 2));
print_exception(fn () => $worker->run(asyncConcurrency: 2));
print_exception(fn () => $worker->resolver(new Neither));
foreach ([fn () => $worker->handle('', 'strlen'), fn () => $worker->handle('y', 'strlen', delay: 1),
    fn () => $worker->handle('y', 'strlen', maps: 'tree')] as $call) {
    echo exception_class($call), "\n";
}
// A handler can be registered between two runs, but not during one.
$worker->handle('registers', fn () => print_exception(fn () => $worker->handle('y', 'strlen')));
$queue->push('registers', queue: 'registers');
$worker->runNext('registers');
$worker = (new Worker($queue))->handle('maps', fn ($job, $payload) => print(get_class($payload) . ' ' . $payload->{'5'} . ' ' . get_class($payload->in) . "\n"), maps: 'object');
$queue->push('maps', [5 => 'five', 'in' => ['x' => 1], 'list' => []], queue: 'maps');
$worker->runNext('maps');
?>
--EXPECTF--
handle 1 0
handle 1 1
invoke 2
static 3
method
invoke 5
version 2
backlog: 0
resolving one
resolving one
closure one
resolving two
%Adeclared two
resolving three
resolving three
handle 1 three
resolving four
four delayed - %s failures=0 crashes=0 releases=0
dependency container WithDependency
dependency container from.container
ValueError: %s
ValueError: handler "no_such_thing" is neither a function nor a class; to use a container service, set the resolver first
ValueError: handler class Neither has neither handle() nor __invoke()
TypeError: JobQueue\Worker::handle(): Argument #2 ($handler) must be of type callable|string, array given
ValueError: version must be between 1 and 2147483647, got 0
ValueError: unknown option "asyncConcurrency": only Python has async handlers
ValueError: unknown option "asyncConcurrency": only Python has async handlers
TypeError: JobQueue\Worker::resolver(): Argument #1 ($resolver) must be a callable or a container with has() and get(), Neither given
ValueError
ValueError
ValueError
ValueError: handlers must be set before the worker starts
stdClass five stdClass
