--TEST--
A reported cost replaces the estimate (rule U15), and throttle() can pause all groups (rule U9)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue(store());
$endings = [
    'float' => fn(Job $job) => $job->reportCost(11.5),
    'null' => fn(Job $job) => $job->reportCost(null),
    'empty' => fn(Job $job) => $job->reportCost(''),
    'string' => fn(Job $job) => $job->reportCost('2500'),
    'group only' => fn(Job $job) => $job->reportCost(10, groupOnly: true),
    'throws' => function (Job $job) {
        $job->reportCost(10);
        throw new DomainException();
    },
    'throttled' => fn(Job $job) => $job->throttle(3600, allGroups: true),
];
foreach (array_keys($endings) as $name) {
    $queue->limit($name, quota: 100_000, per: 3600);
    $queue->limit($name, 'ada', quota: 50_000, per: 3600);
    $queue->push('ask', queue: $name, cost: 1000, group: 'ada', tries: 2, backoff: 3600);
}
$worker = new Worker($queue, processes: 1, output: 'quiet');
$worker->handle('ask', function (Job $job) use ($endings): void {
    $endings[$job->queue]($job);
});
work($worker, array_keys($endings));
foreach (array_keys($endings) as $name) {
    echo "$name: ", implode(', ', array_column($queue->limits($name), 'quotaUsed')), "\n";
}
echo json_encode(array_map(fn($pause) => [$pause['group'], $pause['name']], $queue->pauses())), "\n";

$queue->push('ask');
$job = $queue->reserve();
foreach ([-1, -1.5, 'many', []] as $cost) {
    print_exception(fn() => $job->reportCost($cost));
}
$job->done();
echo exception_class(fn() => $job->reportCost(1)), "\n";
?>
--EXPECT--
float: 12, 12
null: 1000, 1000
empty: 1000, 1000
string: 2500, 2500
group only: 1000, 10
throws: 10, 10
throttled: 1000, 0
[[null,"ask"]]
ValueError: a reported cost must be a number from 0 to 10^12, got -1
ValueError: a reported cost must be a number from 0 to 10^12, got -1.5
ValueError: a reported cost must be a number from 0 to 10^12, got many
ValueError: a reported cost must be a number from 0 to 10^12, got a value of another type
ValueError
