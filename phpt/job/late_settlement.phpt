--TEST--
Calling release() or fail() after the handler has ended throws LogicException; the outcome of fail() is "failed" (rules D3, F2)
--DESCRIPTION--
job_summary() prints NAME STATE REASON LAST_OUTCOME and the counters. REASON is "-" unless the job
is dead. "gone" means that the job has succeeded and was deleted. work() runs a worker until its
queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Event, Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 0, tries: 1);
$try = function (string $label, callable $call) use ($dsn): void {
    try {
        $call();
        record($dsn, "$label: accepted");
    } catch (Throwable $e) {
        record($dsn, "$label: " . get_class($e) . ' ' . $e->getMessage());
    }
};
$worker->handle('cleanup', fn (Job $job) => $job->defer(fn () => $try('release in a cleanup', fn () => $job->release(5))));
$worker->handle('listener', fn () => 1);
$worker->handle('manual', fn (Job $job) => $job->fail('enough'));
$worker->on('job.processed', function (Event $event) use ($try) {
    if ($event->job->name === 'listener') {
        $try('fail in a listener', fn () => $event->job->fail('late'));
    }
});
$ids = [];
foreach (['cleanup', 'listener', 'manual'] as $name) {
    $ids[$name] = $queue->push($name);
}
work($worker);
echo implode("\n", ledger($dsn)), "\n";
foreach ($ids as $name => $id) {
    echo "$name: ", job_summary($queue->find($id)), "\n";
}
?>
--EXPECT--
release in a cleanup: LogicException release(): the job's outcome is already set (done)
fail in a listener: LogicException fail(): the job's outcome is already set (done)
cleanup: gone
listener: gone
manual: manual dead failed_by_handler failed failures=1 crashes=0 releases=0
