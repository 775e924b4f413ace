--TEST--
Per-minute metrics (rule N1)
--DESCRIPTION--
work() runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
ini_set('error_log', test_dir($dsn) . '/errors');
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 2, tries: 2, backoff: 0, output: 'quiet');
$worker->handle('good', fn () => null);
$worker->handle('bad', fn () => throw new Exception('no'));
$worker->handle('again', fn (Job $job) => $job->releases ? null : $job->release());
foreach (['good', 'good', 'good', 'bad', 'again'] as $name) {
    $queue->push($name);
}
work($worker);
$total = function (string $name, string $metric) use (&$queue) {
    return array_sum(array_column($queue->stats($name)->perMinute, $metric));
};
foreach (['pushed', 'done', 'failed', 'retried', 'crashed', 'released', 'timedOut'] as $metric) {
    echo "$metric ", $total('default', $metric), "\n";
}
$minute = $queue->stats('default')->perMinute[0];
echo abs($minute['at']->getTimestamp() - time()) < 300 ? 'now' : 'another time', ' ', array_sum(array_merge(...array_map(fn ($m) => array_column($m['runs'], 'count'), $queue->stats('default')->perMinute))), "\n";
$json = json_decode(json_encode($queue->stats('default')), true);
echo implode(' ', array_keys($json)), "\n", implode(' ', array_keys($json['per_minute'][0])), ' ', implode(' ', array_keys($json['per_minute'][0]['runs'][0])), "\n";

// Jobs from reserve() are counted as well.
(function () use ($dsn) { // the metrics are flushed when the Queue is destroyed
    $queue = new Queue($dsn);
    $queue->push('manual', null, queue: 'manual');
    $queue->reserve('manual')->done();
})();
show('pushed', $total('manual', 'pushed'));
show('done', $total('manual', 'done'));
show('metrics of 0 minutes', $queue->stats('manual', 0)->perMinute);
show('metrics of 0 minutes', $queue->stats('manual', 0)->perMinute);
print_exception(fn () => $queue->stats('manual', 1441));
?>
--EXPECTF--
pushed 5
done 4
failed 2
retried 1
crashed 0
released 1
timedOut 0
now 7
queue ready delayed blocked reserved dead cancelled retrying paused backlog oldest_ready_age capacity per_minute
at pushed done failed retried crashed released timed_out handed_over throttled runs up_to count
pushed: 1
done: 1
metrics of 0 minutes: []
metrics of 0 minutes: []
ValueError: minutes must be between 0 and 1440, got 1441
