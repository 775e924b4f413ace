--TEST--
chain(), batch(), graph() and the flow methods of Job (rules V1 to V8)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Job, JobDead, Queue, Worker};

#[AsJob('square', queue: 'other')]
final class Square
{
    public function __construct(public int $n) {}

    public function handle(): int
    {
        return $this->n ** 2;
    }
}

function attempt(callable $call): void
{
    try {
        $call();
    } catch (Throwable $e) {
        echo $e::class, ': ', $e->getMessage(), $e instanceof JobDead ? " ($e->reason)" : '', "\n";
    }
}

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0, output: 'quiet');
$worker->register(Square::class);
$worker->handle('sum', fn (Job $job) => $job->resultOf('a') + $job->resultOf(7));
$worker->handle('next', fn (Job $job) => $job->resultOf() + 1);
$worker->handle('split', fn (Job $job) => $job->addMembers([new Square(5), ['note', 'added']]));
$worker->handle('note', function (Job $job, mixed $text) use (&$id) {
    echo $text ?? 'no payload', ' ', var_export($job->flowId === $id, true), "\n";
});
$worker->handle('bad', fn (Job $job) => $job->fail('no'), failed: fn ($info) => print 'hook ' . substr($info->flowId, 0, 5) . "\n");
$work = fn () => $worker->run(['default', 'other'], stopWhenEmpty: true);

echo "-- graph\n";
$id = $queue->graph(['sum' => ['sum', null, 'after' => ['a', 7]], 'a' => new Square(3),
                    7 => [new Square(4), 'after' => 'a']], then: ['note', 'then'], finally: 'note');
attempt(fn () => $queue->wait($id, 0));
$work();
$info = $queue->wait($id, 0);
echo "$info->kind $info->state $info->done/$info->total $info->progress ", $queue->flowResult($id, 'sum'), "\n";
show('flows() agrees with findFlow()', $queue->flows() == [$queue->findFlow($id)]);
show('unknown flow', $queue->findFlow('other'));

echo "-- chain\n";
$id = $queue->chain([new Square(2), 'next', 'next'], keepFor: 60);
$work();
show('result of the chain', $queue->flowResult($id));
show('result of member 0', $queue->flowResult($id, 0));
$id = $queue->chain(['bad', 'note'], onFailure: 'cancel');
$work();
attempt(fn () => $queue->wait($id, 0));

foreach ($queue->flowMembers($id = $queue->flows(limit: 1)[0]->id) as $member) {
    echo "member {$member['key']}: {$member['state']}, error: {$member['error']}\n";
}
echo 'dead after the first: ', count($queue->flowMembers($id, 'dead', after: 0)), "\n";
echo 'cause: ', $queue->findFlow($id)->failedError, "\n";

echo "-- batch\n";
$id = $queue->batch(['split']);
$work();
show('result of the added member', $queue->flowResult($id, '#0'));
attempt(fn () => $queue->batch((function () {
    yield from array_fill(0, 501, ['note', 'queue' => 'unused']);
    throw new RuntimeException('source');
})()));
echo $queue->flows('unused')[0]->state, "\n";

echo "-- errors\n";
attempt(fn () => $queue->graph(['a' => ['x', 'after' => 'b'], 'b' => ['x', 'after' => 'a']]));
attempt(fn () => $queue->graph(['a' => ['x', 'after' => [null]]]));
attempt(fn () => $queue->chain([['x', 'unique' => 'k']]));
attempt(fn () => $queue->batch(['x'], then: fn () => 1));
attempt(fn () => $queue->batch(['x'], onFailure: 'stop'));
attempt(fn () => $queue->flows(limit: -1));
$queue->push('plain', queue: 'plain');
attempt(fn () => $queue->reserve('plain')->resultOf('a'));
show('flows', count($queue->flows()));

echo "-- id\n";
$create = fn () => $queue->chain(['x'], id: 'order-42', idempotent: true);
echo 'same flow: ', var_export($create() === $create(), true), "\n";
attempt(fn () => $queue->batch(['x'], id: 'order-42'));
?>
--EXPECTF--
-- graph
JobQueue\WaitTimeout: flow "flow~%s" did not finish within 0 s
then true
no payload true
graph done 3/3 100 25
flows() agrees with findFlow(): true
unknown flow: null
-- chain
result of the chain: 6
result of member 0: 4
Queue job bad %s failed permanently: no
hook flow~
JobQueue\JobDead: flow "flow~%s" was cancelled: 0 done, 1 failed, 1 skipped (cancelled)
member 0: dead, error: no
member 1: skipped, error:%w
dead after the first: 0
cause: no
-- batch
added true
result of the added member: 25
RuntimeException: source
abandoned
-- errors
ValueError: the flow has a cycle: "a" after "b" after "a"
TypeError: after: the key of a member must be a string or an int, null given
ValueError: job "x": a child job or a job in a flow cannot have the option "unique", which debounce also sets
%s: %sClosure%s
ValueError: option "onFailure" must be continue or cancel, got "stop"
ValueError: limit must be 1 to 1000, got -1
ValueError: job "%s" is not in a flow, so it cannot read results
flows: 5
-- id
same flow: true
JobQueue\DuplicateJob: the id "order-42" belongs to flow "flow~%s"
