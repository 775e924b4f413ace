--TEST--
Queue::workers lists live workers, doctor runs health checks, and forget deletes dead jobs (rules N4, N5, F4)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
var_dump($queue->workers());
$worker = new Worker($queue, processes: 1, tries: 1, name: 'mailer 1');
$worker->handle('inspect', function (Job $job) use ($dsn) {
    $workers = (new Queue($dsn))->workers();
    $info = $workers[0];
    record($dsn, count($workers) . ' ' . json_encode([$info['host'] === gethostname(), $info['name'], $info['queues'], $info['handlers'], $info['processes'], $info['lease']]));
    record($dsn, implode(' ', array_keys($info)));
    $now = time();
    record($dsn, json_encode([$info['id'] === $job->id ? 'the job' : substr_count($info['id'], ':'), $info['reserved'],
        $info['startedAt']->getTimestamp() <= $now, $info['leaseExpiresAt']->getTimestamp() >= $now, $info['pid'] !== getmypid()]));
});
$worker->handle('fails', fn () => throw new Exception('no'), version: 2);
$queue->push('inspect');
foreach (range(1, 5) as $i) {
    $queue->push('fails', version: 2, queue: $i > 3 ? 'other' : 'default');
}
work($worker, 'default,other');
echo implode("\n", ledger($dsn)), "\n";
var_dump($queue->workers());

echo "forget: ", $queue->forget(all: true, dryRun: true), ' ', $queue->forget(queue: 'other'), ' ', $queue->forget(reason: 'crashed'), ' ',
    $queue->forget(olderThan: 3600), ' ', $queue->forget(all: true), ' ', $queue->forget(all: true), "\n";
print_exception(fn () => $queue->forget(reason: 'because'));

$findings = array_values(array_filter($queue->doctor(), fn ($finding) => $finding['check'] !== 'durability')); // test servers are not configured for durability
echo json_encode(array_keys($findings[0])), ' ', in_array('problem', array_column($findings, 'severity'), true) ? 'unhealthy' : 'healthy', "\n";
$unreachable = new Queue('sqlite:///nowhere/at/all.db');
$problems = array_filter($unreachable->doctor(), fn ($finding) => $finding['severity'] === 'problem');
echo count($problems), ' ', str_contains(json_encode($problems, JSON_UNESCAPED_SLASHES), '/nowhere/at/all.db') ? 'named' : 'unnamed', "\n";
print_exception(fn () => $unreachable->workers());
?>
--EXPECTF--
array(0) {
}
1 [true,"mailer 1",["default","other"],["inspect@1","fails@2"],1,30]
id host name queues handlers pid processes running reserved startedAt leaseExpiresAt lease
[2,%d,true,true,true]
array(0) {
}
forget: 5 2 0 0 3 0
ValueError: reason must be %s, got "because"
["severity","check","text","advice"] healthy
2 named
JobQueue\StoreException: sqlite: /nowhere/at/all.db: %s
