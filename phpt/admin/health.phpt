--TEST--
Queue::workers lists live workers, doctor runs health checks, and delete removes dead jobs (rules N4, N5, F4)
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
show('workers before the run', $queue->workers());
$worker = new Worker($queue, processes: 1, tries: 1, name: 'mailer 1');
$worker->handle('inspect', function (Job $job) use ($dsn) {
    $workers = (new Queue($dsn))->workers();
    $info = $workers[0];
    $facts = [
        'workers' => count($workers),
        'keys' => implode(' ', array_keys($info)),
        'host is this one' => $info['host'] === gethostname(),
        'name' => $info['name'],
        'queues' => $info['queues'],
        'handlers' => $info['handlers'],
        'processes' => $info['processes'],
        'lease' => $info['lease'],
        'colons in the id' => substr_count($info['id'], ':'),
        'reserved' => $info['reserved'],
        'has started' => $info['startedAt']->getTimestamp() <= time(),
        'lease is valid' => $info['leaseExpiresAt']->getTimestamp() >= time(),
        'pid is not that of the child' => $info['pid'] !== getmypid(),
    ];
    foreach ($facts as $label => $value) {
        record($dsn, "$label: " . json_encode($value));
    }
});
$worker->handle('fails', fn () => throw new Exception('no'), version: 2);
$queue->push('inspect');
foreach (range(1, 5) as $i) {
    $queue->push('fails', version: 2, queue: $i > 3 ? 'other' : 'default');
}
work($worker, 'default,other');
echo implode("\n", ledger($dsn)), "\n";
show('workers after the run', $queue->workers());

show('deleted in a dry run', $queue->delete(all: true, dryRun: true));
show('deleted by queue', $queue->delete(queue: 'other'));
show('deleted by reason', $queue->delete(reason: 'crashed'));
show('deleted by age', $queue->delete(olderThan: 3600));
show('deleted with all', $queue->delete(all: true));
show('deleted with all again', $queue->delete(all: true));
print_exception(fn () => $queue->delete(reason: 'because'));

$findings = array_values(array_filter($queue->doctor(), fn ($finding) => $finding['check'] !== 'durability')); // test servers are not configured for durability
echo json_encode(array_keys($findings[0])), ' ', in_array('problem', array_column($findings, 'severity'), true) ? 'unhealthy' : 'healthy', "\n";
$unreachable = new Queue('sqlite:///nowhere/at/all.db');
$problems = array_filter($unreachable->doctor(), fn ($finding) => $finding['severity'] === 'problem');
show('problems', count($problems));
show('they name the file', str_contains(json_encode($problems, JSON_UNESCAPED_SLASHES), '/nowhere/at/all.db'));
print_exception(fn () => $unreachable->workers());
?>
--EXPECTF--
workers before the run: []
workers: 1
keys: "id host name queues handlers pid processes running reserved startedAt leaseExpiresAt lease state responsive maintenance children jobs"
host is this one: true
name: "mailer 1"
queues: ["default","other"]
handlers: ["inspect@1","fails@2"]
processes: 1
lease: 30
colons in the id: 2
reserved: %d
has started: true
lease is valid: true
pid is not that of the child: true
workers after the run: []
deleted in a dry run: 5
deleted by queue: 2
deleted by reason: 0
deleted by age: 0
deleted with all: 3
deleted with all again: 0
ValueError: reason must be %s, got "because"
["severity","check","text","advice"] healthy
problems: 2
they name the file: true
JobQueue\StoreException: sqlite: /nowhere/at/all.db: %s
