--TEST--
A step publishes previews, which never fail it, end it or renew its tries (rule S22)
--EXTENSIONS--
jobqueue
posix
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Step, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 1, tries: 3, backoff: 0);
$worker->handle('reply', function (Job $job, string $case) use ($dsn, $queue, $worker) {
    $job->step('stream', function (Step $step) use ($job, $dsn, $queue, $worker, $case) {
        if ($case === 'stop') {
            $worker->stop();
            wait_until($job->isStopping(...), 'the stop');
        }
        $before = $queue->preview($job->id);
        $step->preview(['try' => $step->failures + 1]);
        record($dsn, "$case: " . json_encode([$step->cursor, $before, $queue->preview($job->id)]));
        if ($case === 'kill') {
            posix_kill(getmypid(), 9);
        } elseif ($case === 'throw') {
            throw new RuntimeException('the stream broke');
        }
    });
    record($dsn, "$case: after the step " . json_encode($queue->preview($job->id)));
});
foreach (['throw', 'kill', 'stop'] as $case) {
    $id = $queue->push('reply', $case);
    work($worker);
    record($dsn, "$case: at the end " . json_encode($queue->preview($id)));
}
echo implode("\n", ledger($dsn)), "\n";

$queue->push('unstored');
$job = $queue->reserve();
foreach (['closure' => fn () => 1, 'large' => str_repeat('x', 2 << 20)] as $name => $value) {
    echo $job->step($name, function (Step $step) use ($queue, $job, $value, &$ended) {
        $ended = $step;
        $step->preview($value);
        $step->preview($value);
        return $queue->preview($job->id) ?? 'done';
    }), "\n";
}
$ended->preview('late');
(new Step('standalone'))->preview('ignored');
var_dump($queue->preview($job->id));
$job->done();
?>
--EXPECTF--
Queue job reply %s failed permanently: the stream broke
Queue job reply %s failed permanently: killed by signal 9 (SIGKILL)
throw: [null,null,{"try":1}]
throw: [null,null,{"try":2}]
throw: [null,null,{"try":3}]
throw: at the end null
kill: [null,null,{"try":1}]
kill: [null,null,{"try":2}]
kill: [null,null,{"try":3}]
kill: at the end null
stop: [null,null,{"try":1}]
stop: after the step null
stop: at the end null
jobqueue: dropped a preview of step "closure": %s
done
jobqueue: dropped a preview of step "large": %s
done
NULL
