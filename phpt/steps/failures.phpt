--TEST--
The failure of a step is replayed only if the handler went on to another step
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, StepFailed, Worker};

final class Declined extends DomainException
{
    public function __construct(int $amount)
    {
        parent::__construct("declined $amount");
    }
}

final class Conflict extends Exception
{
    public function __construct()
    {
        $this->code = '23000';
    }
}

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0);
$worker->handle('caught', function (Job $job) {
    print_exception(fn () => $job->step('charge', fn () => throw new Declined($job->deliveries)));
    try {
        $job->step('anonymous', fn () => throw new class ('no name') extends Exception {});
    } catch (Exception $e) {
        show('class of an anonymous exception', $e instanceof StepFailed ? "StepFailed for $e->className" : 'original');
    }
    // Rule S3: the code is replayed too. That of a PDOException is a string.
    foreach ([new RuntimeException('busy', 429), new Conflict(), new Error()] as $thrown) {
        try {
            $job->step('code', fn () => throw $thrown);
        } catch (Throwable $e) {
            show('code of ' . $e::class, $e->getCode());
        }
    }
    $job->sleep('pause', 1);
});
$queue->push('caught');
work($worker);
echo "-- replay\n";
$queue->advanceTime(1);
work($worker);

echo "-- misuse\n";
$queue->push('any');
$job = $queue->reserve();
print_exception(fn () => $job->step('outer', fn () => $job->sleep('inner', 1)));
print_exception(fn () => $job->step('closure', fn () => ['f' => fn () => 1]));
print_exception(fn () => $job->step('large', fn () => str_repeat('x', 9 << 20)));
print_exception(fn () => $job->step('', fn () => 1));
print_exception(fn () => $job->sleep('not a number', NAN));
$job->step('escapes', function ($step) use (&$escaped) {
    $escaped = $step;
});
print_exception(fn () => $escaped->checkpoint(1));
show('an optional parameter gets no Step', $job->step('optional', fn ($n = 7) => $n));
$job->done();
print_exception(fn () => $job->step('late', fn () => 1));
print_exception(fn () => $queue->signal('unknown', 'go'));
print_exception(fn () => $queue->steps('unknown'));
?>
--EXPECTF--
Declined: declined 1
class of an anonymous exception: "original"
code of RuntimeException: 429
code of Conflict: "23000"
code of Error: 0
-- replay
Declined: declined 1
class of an anonymous exception: "StepFailed for Exception@anonymous"
code of RuntimeException: 429
code of Conflict: "23000"
code of Error: 0
-- misuse
LogicException: step "inner" cannot begin inside step "outer"; steps cannot be nested
JobQueue\InvalidStepValue: step "closure" ran, but its value cannot be stored: payload.f: cannot serialize a Closure
JobQueue\InvalidStepValue: step "large" ran, but its value cannot be stored: the value of step "large" has 9437189 bytes, max_payload allows 1048576
ValueError: a step name must be 1 to 128 bytes of UTF-8 without control characters, got ""
ValueError: seconds must be a number of seconds, 0 or more
LogicException: checkpoint() cannot be called after the step has ended
an optional parameter gets no Step: 7
LogicException: step "late" cannot run or be stored: the job's outcome is already set (done)
JobQueue\NotFound: job "unknown" does not exist
JobQueue\NotFound: job "unknown" does not exist
