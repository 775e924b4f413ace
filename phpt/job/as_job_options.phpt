--TEST--
#[AsJob] gives track, tags and cost to pushes, children, members of flows and schedules (rules B2, U12)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Job, Queue, Worker};
use JobQueue\Internal\QueueInternals;

#[AsJob('ask', queue: 'llm', track: true, tags: ['ai', '{shop}/user:{user}'], cost: 'tokens')]
final class Ask
{
    public function __construct(private mixed $tokens, private mixed $shop = 'eu', private int $user = 7) {}
}
#[AsJob('digest', every: 3600, tags: ['ai'], cost: 500)]
final class Digest
{
    public function handle(Job $job): void
    {
        show('declared schedule', [$job->tags, $GLOBALS['queue']->find($job->id)->options['cost']]);
    }
}
#[AsJob('buy', queue: 'llm')] final class Buy { public function __construct(private float $cost) {} }

function take(string $label): void
{
    global $queue;
    $job = $queue->reserve('llm') ?? $queue->reserve('llm');
    $cost = $queue->find($job->id)->options['cost'] ?? null;
    $job->done();
    show($label, [$cost, $job->tags, $queue->find($job->id) !== null]);
}

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0);
$queue->push(new Ask(30));
take('attribute');
$queue->push(new Ask(30), cost: 0, tags: ['own'], track: false);
take('push');
$queue->push(new Ask(30), tags: []);
take('no tags');
$queue->push(new Ask(ceil(5 / 4), null));
take('a float and a null');
$queue->push(new Buy(9.99));
take('a parameter named cost');
$queue->batch([new Ask(40)]);
take('member');
$worker->handle('parent', fn (Job $job) => $job->call('ask', new Ask(50)));
$queue->push('parent', cost: 9);
$worker->runNext();
take('child');
$queue->schedule('hourly', new Ask(60), every: 3600);
QueueInternals::advanceTime($queue, 3600);
take('schedule');

$worker->register(Digest::class);
while ($worker->runNext());
QueueInternals::advanceTime($queue, 3600);
while ($worker->runNext());

#[AsJob('a', cost: -1)] final class Negative {}
#[AsJob('a', cost: 1.5)] final class Fraction {}
#[AsJob('a', tags: ['{shp}'])] final class Typo {}
#[AsJob('a', tags: [7])] final class Number {}
foreach ([new Ask(-1), new Ask(1.5), new Ask('30'), new Negative(), new Fraction(), new Typo(), new Number()] as $job) {
    print_exception(fn () => $queue->push($job));
}
#[AsJob('b', every: 60, cost: 'n')] final class Costed { public function __construct(private int $n = 1) {} public function handle() {} }
#[AsJob('c', every: 60, tags: ['{n}'])] final class Tagged { public function __construct(private int $n = 1) {} public function handle() {} }
print_exception(fn () => $worker->register(Costed::class));
print_exception(fn () => $worker->register(Tagged::class));
?>
--EXPECT--
attribute: [30,["ai","eu/user:7"],true]
push: [0,["own"],false]
no tags: [30,[],true]
a float and a null: [2,["ai"],true]
a parameter named cost: [null,[],false]
member: [40,["ai","eu/user:7"],true]
child: [50,["ai","eu/user:7"],true]
schedule: [60,["ai","eu/user:7"],true]
declared schedule: [["ai"],500]
ValueError: option "cost" must be an integer from 0 to 1000000000000, got "-1"
ValueError: option "cost" must be an integer from 0 to 1000000000000, got "1.5"
ValueError: #[AsJob] of class Ask: cost: $tokens must hold a number, got string
ValueError: option "cost" must be an integer from 0 to 1000000000000, got "-1"
ValueError: option "cost" must be an integer from 0 to 1000000000000, got "1.5"
ValueError: #[AsJob] of class "Typo": tags: no parameter is named "shp"
TypeError: #[AsJob] of class Number: tags: expected strings, got int
ValueError: #[AsJob] of class Costed: a declared schedule passes no arguments, so the class cannot have required constructor parameters, debounce or an option that names a parameter; use Queue::schedule() instead
ValueError: #[AsJob] of class Tagged: a declared schedule passes no arguments, so the class cannot have required constructor parameters, debounce or an option that names a parameter; use Queue::schedule() instead
