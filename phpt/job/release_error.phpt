--TEST--
release() with an error is a failed attempt, in every worker mode (rule D3)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
ini_set('error_log', test_dir($dsn) . '/errors');
$queue = new Queue($dsn);
$release = fn (Job $job) => $job->release(600, error: new DomainException('no luck'));
$report = function (string $mode, string $id) use ($queue) {
    $job = $queue->find($id);
    echo "$mode: {$job->state->value}, failures $job->failures, releases $job->releases, ",
        "{$job->history[0]['outcome']} with {$job->lastError['class']}\n";
};
foreach (['pool' => 1, 'inline' => 0] as $mode => $processes) {
    $id = $queue->push('a', tries: 0);
    $worker = new Worker($queue, processes: $processes, output: 'quiet');
    $worker->handle('a', $release);
    work($worker);
    $report($mode, $id);
}
$id = $queue->push('a', tries: 0);
$release($queue->reserve());
$report('reserved', $id);
?>
--EXPECT--
pool: delayed, failures 1, releases 0, failed with DomainException
inline: delayed, failures 1, releases 0, failed with DomainException
reserved: delayed, failures 1, releases 0, failed with DomainException
