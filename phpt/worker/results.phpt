--TEST--
Tracked jobs: progress(), results and wait(); results that cannot be stored (rules N7, D1)
--DESCRIPTION--
A job pushed with track: true keeps its progress and result after it ends. work() runs a worker
until its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, JobDead, NotFound, Queue, WaitTimeout, Worker};

$dsn = store();
ini_set('error_log', test_dir($dsn) . '/errors');
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 2, tries: 1, output: 'quiet');
$worker->handle('report', function (Job $job, $rows) use ($dsn) {
    $job->progress(40, 'half of it');
    $seen = null;
    wait_until(function () use ($dsn, $job, &$seen) {
        return $seen = (new Queue($dsn))->find($job->id)?->progress;
    }, 'the progress to be seen');
    record($dsn, "{$seen['percent']} {$seen['note']}");
    return ['rows' => $rows, 'raw' => new JobQueue\Bytes("\0\xff")];
});
$worker->handle('big', fn () => str_repeat('x', 500_000));
$worker->handle('unserializable', fn () => fn () => 1);
$worker->handle('nothing', fn () => null);
$worker->handle('fails', fn () => throw new DomainException('no'));
$ids = [];
foreach (['report' => 7, 'big' => 1, 'unserializable' => 1, 'nothing' => 1, 'fails' => 1] as $name => $payload) {
    $ids[$name] = $queue->push($name, $payload, track: true);
}
$ids['untracked'] = $queue->push('nothing');
foreach (['report', 'untracked'] as $name) {
    try {
        $queue->wait($ids[$name], 0.25);
    } catch (WaitTimeout $e) {
        show('timeout names the job', $e->id === $ids[$name] && str_ends_with($e->getMessage(), ' did not finish within 0.25 s'));
    }
}
show('exit code', work($worker));
echo implode("\n", ledger($dsn)), "\n";
$result = $queue->wait($ids['report'], 5);
show('rows', $result['rows']);
show('bytes', bin2hex($result['raw']));
show('length of the large result', strlen($queue->wait($ids['big'], 5)));
show('no result', $queue->wait($ids['nothing'], 5));
print_exception(fn () => $queue->wait($ids['unserializable'], 5));
try {
    $queue->wait($ids['fails'], 5);
} catch (JobDead $e) {
    echo $e->id === $ids['fails'] ? 'its id' : 'another', " $e->reason {$e->info->lastError['message']}\n";
}
foreach (['untracked' => $ids['untracked'], 'unknown' => 'no-such-job'] as $id) {
    try {
        $queue->wait($id, 1);
    } catch (NotFound $e) {
        show('exception lists the id', $e->ids === [$id]);
    }
}
$info = $queue->find($ids['report']);
echo "{$info->state->value} {$info->progress['percent']} {$info->result['rows']} ", $info->keptUntil->getTimestamp() >= time() + 3000 ? 'an hour' : 'less', "\n";
echo $queue->find($ids['unserializable'])->resultError, "\n";
show('logged errors', substr_count(file_get_contents(test_dir($dsn) . '/errors'), 'cannot store the result'));

// After reserve(), done() stores a result. An unserializable result leaves the job reserved.
$id = $queue->push('manual', null, track: true);
$job = $queue->reserve();
$job->progress(99.5);
print_exception(fn () => $job->done(STDIN));
$job->done(['sum' => 12.5]);
echo json_encode($queue->wait($id, 0)), ' ', $queue->find($id)->progress['percent'], "\n";
print_exception(fn () => $queue->wait($id, -1));
$queue->push('other');
$job = $queue->reserve();
foreach ([101, -1, NAN] as $percent) {
    print_exception(fn () => $job->progress($percent));
}
?>
--EXPECTF--
timeout names the job: true
timeout names the job: true
exit code: 0
40 half of it
rows: 7
bytes: "00ff"
length of the large result: 500000
no result: null
JobQueue\PayloadException: the result could not be stored: cannot serialize a Closure
its id attempts_exhausted no
exception lists the id: true
exception lists the id: true
done 40 7 an hour
cannot serialize a Closure
logged errors: 1
JobQueue\PayloadException: result: cannot serialize a resource
{"sum":12.5} 99.5
ValueError: timeout must be a number of seconds, 0 or more
ValueError: %Aprogress%A
ValueError: %Aprogress%A
ValueError: %Aprogress%A
