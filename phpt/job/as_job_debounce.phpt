--TEST--
#[AsJob] debounces by its unique key, or else by all arguments (rule B6)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Job, Queue, Secret, Worker};

#[AsJob('index', unique: 'page', debounce: 3600)]
final class Index { public function __construct(private int $page, private mixed $text = '') {} }
#[AsJob('warm', debounce: 3600)]
final class Warm { public function __construct(private mixed $what) {} }
#[AsJob('flush', debounce: 0)] final class Flush {}

$queue = new Queue(store());
$id = $queue->push(new Index(3, 'draft'));
show('same key', $queue->push(new Index(3, 'final')) === $id);
$job = $queue->find($id);
show('replaced', [$job->state->value, $job->unique, $job->payload['text']]);
show('other key', $queue->push(new Index(4)) === $id);

$id = $queue->push(new Warm(['menu']));
show('same arguments', $queue->push(new Warm(['menu'])) === $id);
show('other arguments', $queue->push(new Warm(['news'])) === $id);
show('no arguments', $queue->push(new Flush()) === $queue->push(new Flush()));

show('unique of the push', $queue->find($queue->push(new Warm(1), unique: 'own', maxWait: 7200))->unique);
show('delay of the push', $queue->find($queue->push(new Index(5), delay: 0))->state->value);
show('onDuplicate of the push', $queue->find($queue->push(new Index(3, 'late'), onDuplicate: 'keep'))->payload['text']);

#[AsJob('a', debounce: -1)] final class Negative {}
#[AsJob('a', debounce: 1, delay: 1)] final class Delayed {}
#[AsJob('a', debounce: 1, every: 60)] final class Scheduled { public function handle() {} }
Secret::useKeys(base64_encode(str_repeat('k', 32)));
print_exception(fn () => $queue->push(new Negative()));
print_exception(fn () => $queue->push(new Delayed()));
print_exception(fn () => $queue->push(new Warm([(object) ['token' => Secret::of('a')]])));
print_exception(fn () => $queue->push(new Index(6), at: new DateTimeImmutable()));
print_exception(fn () => $queue->batch([new Index(6)]));
print_exception(fn () => $queue->schedule('hourly', new Index(6), every: 3600));
print_exception(fn () => (new Worker($queue))->register(Scheduled::class));

$worker = new Worker($queue, processes: 0);
$worker->handle('parent', fn (Job $job) => print_exception(fn () => $job->call('child', new Index(6))));
$queue->push('parent', queue: 'parents');
$worker->runNext('parents');
?>
--EXPECT--
same key: true
replaced: ["delayed","index:3","final"]
other key: false
same arguments: true
other arguments: false
no arguments: true
unique of the push: "own"
delay of the push: "ready"
onDuplicate of the push: "final"
ValueError: #[AsJob] of class "Negative": debounce must be a number of seconds, 0 or more
ValueError: #[AsJob] of class "Delayed": debounce: cannot be combined with delay, which it sets
ValueError: #[AsJob] of class "Warm": unique: cannot be derived from a Secret, whose ciphertext differs each time; name another parameter
ValueError: options "at" and "delay" cannot both be set
ValueError: job "index": a child job or a job in a flow cannot have the option "unique", which debounce also sets
ValueError: the job of a schedule cannot have a duplicate policy other than "keep"
ValueError: #[AsJob] of class Scheduled: a declared schedule passes no arguments, so the class cannot have required constructor parameters, debounce or an option that names a parameter; use Queue::schedule() instead
ValueError: job "index": a child job or a job in a flow cannot have the option "unique", which debounce also sets
