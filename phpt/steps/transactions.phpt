--TEST--
A step is refused inside a transaction that the job has begun on a named connection
--EXTENSIONS--
jobqueue
pdo_sqlite
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\JobInternals;
use JobQueue\{Job, Queue, Step, Worker};

$pdo = new PDO('sqlite::memory:');
$queue = new Queue('memory:');

function try_steps(Job $job, PDO $pdo): void
{
    print_exception(fn () => $job->step('throws', fn () => $pdo->beginTransaction() && throw new Exception('rolled back'), tries: 1));
    $pdo->beginTransaction();
    print_exception(fn () => $job->step('inside', fn () => print "must not run\n"));
    show('sleep', exception_class(fn () => $job->sleep('sleep', 1)));
    show('waitFor', exception_class(fn () => $job->waitFor('signal')));
    show('call', exception_class(fn () => $job->call('call', 'child')));
    $pdo->rollBack();
    show('left open', exception_class(fn () => $job->step('left open', fn () => $pdo->beginTransaction())));
    $pdo->rollBack();
    show('committed in the step', $job->step('commits', function (Step $step) use ($pdo) {
        $pdo->beginTransaction();
        show('checkpoint', exception_class(fn () => $step->checkpoint(1)));
        return $pdo->commit();
    }));
}

$worker = new Worker($queue, processes: 0);
$worker->addConnection($pdo);
$worker->handle('steps', fn (Job $job) => try_steps($job, $pdo));
$worker->handle('one', fn (Job $job) => show("in a test's transaction", $job->step('one', fn () => 'allowed')));
$queue->push('steps');
work($worker);

echo "-- reserve()\n";
$queue->push('steps');
$job = $queue->reserve();
JobInternals::guardSteps($job, fn (string $name) => throw new DomainException("the framework refuses $name"));
print_exception(fn () => $job->step('guarded', fn () => 1));
$job->done();

$pdo->beginTransaction();
$queue->push('one');
work($worker);
?>
--EXPECTF--
JobQueue\StepFailed: rolled back
JobQueue\UncommittedTransaction: step "inside": a transaction is open on PDO sqlite, and a rollback would not undo the stored step; begin and commit the transaction inside the step, between its checkpoints
sleep: "JobQueue\\UncommittedTransaction"
waitFor: "JobQueue\\UncommittedTransaction"
call: "JobQueue\\UncommittedTransaction"
left open: "JobQueue\\UncommittedTransaction"
checkpoint: "JobQueue\\UncommittedTransaction"
committed in the step: true
-- reserve()
DomainException: the framework refuses guarded
in a test's transaction: "allowed"
