--TEST--
Undos get the key and the typed result of their step, and the failure hook runs after them
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Step, StepException, Worker};

enum Card: string
{
    case Visa = 'visa';
}

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0, tries: 1);
$worker->handle('child', fn (Job $job, int $n) => $n ?: throw new RuntimeException('zero'));
$worker->handle('order', function (Job $job, string $end) use (&$key) {
    $job->step('charge', function (Step $step) use (&$key): Card {
        $key = $step->key;
        return Card::Visa;
    }, undo: fn (Step $step) => show('refund', [$step->result->name, $step->key === $key, $job->isUndoing()]));
    $undo = fn (Step $step) => show("undo $step->name", $step->result);
    try {
        match ($end) {
            'step' => $job->step('ship', fn (): Card => throw new RuntimeException('refused'), undo: $undo),
            'wait' => [$job->call('one', 'child', 7, undo: $undo), $job->waitFor('approved', 0)],
            'children' => $job->callAll('all', ['a' => ['child', 0], 'b' => ['child', 2]], undo: $undo),
            'fail' => $job->step('ship', fn () => $job->fail('no stock'), undo: $undo),
            'keep' => $job->fail('no stock', undo: false),
            'commit' => [$job->commit(), $job->fail('no stock')],
            'undo' => [$job->step('ship', fn () => 1, undo: fn () => throw new LogicException('gone')), $job->fail('')],
        };
    } catch (StepException $e) {
        echo 'caught ', $e::class, "\n";
        throw $e;
    }
}, failed: fn ($info) => print "$info->reason: {$info->lastError['message']}\n");

foreach (['step', 'wait', 'children', 'fail', 'keep', 'commit', 'undo'] as $end) {
    echo "-- $end\n";
    $queue->push('order', $end);
    work($worker);
}
show('own keys', (new Step('a'))->key !== (new Step('a'))->key);
?>
--EXPECTF--
-- step
caught JobQueue\StepFailed
undo ship: null
refund: ["Visa",true,true]
attempts_exhausted: refused
-- wait
caught JobQueue\SignalTimedOut
undo one: 7
refund: ["Visa",true,true]
not_retryable: the signal "approved" did not arrive in time
-- children
caught JobQueue\ChildFailed
undo all: {"b":2}
refund: ["Visa",true,true]
not_retryable: step "all": child job %s failed (attempts_exhausted): RuntimeException: zero
-- fail
undo ship: null
refund: ["Visa",true,true]
failed_by_handler: no stock
-- keep
failed_by_handler: no stock
-- commit
failed_by_handler: no stock
-- undo
undo_failed: cannot undo step "ship": gone
own keys: true
