--TEST--
call() and callAll() return the results of child jobs
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, ChildFailed, Job, Queue, Worker};

#[AsJob('square', queue: 'other')]
final class Square
{
    public function __construct(public int $n) {}

    public function handle(): int
    {
        return $this->n ** 2;
    }
}

$queue = new Queue(store());
$worker = new Worker($queue, processes: 0, tries: 1);
$worker->register(Square::class);
$worker->handle('queue', fn (Job $job) => $job->queue);
$worker->handle('bad', fn (Job $job) => throw new RuntimeException('out of paper'));
$worker->handle('parent', function (Job $job) {
    $results['object'] = $job->call('object', new Square(3));
    $results['options'] = $job->call('options', 'queue', queue: 'other');
    $results['none'] = $job->callAll('none', []);
    $results['generator'] = $job->callAll('generator', (function () {
        yield 'a' => new Square(4);
        yield 7 => 'queue';
    })());
    try {
        $job->callAll('mixed', ['good' => new Square(5), 'bad' => ['bad', null]]);
    } catch (ChildFailed $e) {
        $results += ['reason' => $e->reason, 'results' => $e->results, 'errors' => $e->errors];
    }
    try {
        $job->call('slow', 'queue', within: 0, queue: 'unserved');
    } catch (ChildFailed $e) {
        $results['within'] = $e->reason;
    }
    print_exception(fn () => $job->callAll('repeated', (function () {
        yield from ['queue'];
        yield from ['queue'];
    })()));
    print_exception(fn () => $job->call('unique', 'queue', unique: 'key'));
    return $results;
});
$worker->handle('keys', fn (Job $job) => show('changed keys', exception_class(fn () => $job->callAll('all', ["run $job->deliveries" => 'queue']))));
$id = $queue->push('parent', track: true);
work($worker, ['default', 'other']);
foreach ($queue->wait($id, 0) as $label => $value) {
    show($label, $value);
}
$queue->push('keys');
work($worker);
?>
--EXPECTF--
Queue job bad %s failed permanently: out of paper
ValueError: jobs: the key "0" occurs twice; each child job needs its own key
ValueError: job "queue": a child job or a job in a flow cannot have the option "unique", which debounce also sets
object: 9
options: "other"
none: []
generator: {"a":16,"7":"default"}
reason: "attempts_exhausted"
results: {"good":25}
errors: {"bad":"RuntimeException: out of paper"}
within: "call_timed_out"
changed keys: "ValueError"
