--TEST--
delete() with an error removes the job and counts a failed attempt, in every worker mode (rule D3)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$delete = fn (Job $job) => $job->delete($job->payload ? new DomainException('moved') : null);
foreach (['pool' => 1, 'inline' => 0, 'reserved' => null] as $mode => $processes) {
    foreach ([true, true, false] as $failed) {
        $queue->push('a', $failed);
    }
    if ($processes === null) {
        $consumer = new Queue($dsn);
        while ($job = $consumer->reserve()) {
            $delete($job);
        }
        unset($consumer); // writes its metrics
    } else {
        work((new Worker($queue, processes: $processes, output: 'quiet'))->handle('a', $delete));
    }
    $stats = $queue->stats('default');
    $sum = fn (string $name) => array_sum(array_column($stats->perMinute, $name));
    echo "after $mode: failed {$sum('failed')}, done {$sum('done')}, dead $stats->dead\n";
}
?>
--EXPECT--
after pool: failed 2, done 1, dead 0
after inline: failed 4, done 2, dead 0
after reserved: failed 6, done 3, dead 0
