--TEST--
Unique keys: keep, replace with one successor, error, until_started; idempotent pushes (rules B5, B6)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{DuplicateJob, Queue, Worker};

$queue = new Queue($dsn = store());
$first = $queue->push('sync', 1, unique: 'account 7');
show('keep returns the owner', $queue->push('sync', 2, unique: 'account 7') === $first);
show('payload', $queue->find($first)->payload);
try {
    $queue->push('sync', 3, unique: 'account 7', onDuplicate: 'error');
} catch (DuplicateJob $e) {
    show('exception has the owner', $e->id === $first);
}

// Debouncing: the last push determines the payload and the delay.
show('replace returns the owner', $queue->push('sync', 4, unique: 'account 7', onDuplicate: 'replace', maxWait: 600, delay: 60) === $first);
$info = $queue->find($first);
echo $info->state->value, ' ', $info->payload, "\n";
$queue->push('sync', 5, unique: 'account 7', onDuplicate: 'replace', maxWait: 600);
$job = $queue->reserve();
echo $job->id === $first ? 'the first' : 'another', ' ', $job->payload, "\n";

// The job that has the key is now reserved and cannot be replaced. The next push creates a
// successor, and later pushes replace that successor.
$successor = $queue->push('sync', 6, unique: 'account 7', onDuplicate: 'replace');
show('successor has a new id', $successor !== $first);
show('replace updates the successor', $queue->push('sync', 7, unique: 'account 7', onDuplicate: 'replace') === $successor);
show('reserved while the owner runs', $queue->reserve());
$job->done();
$job = $queue->reserve();
echo $job->id === $successor ? 'the successor' : 'another', ' ', $job->payload, "\n";
$job->done();

// until_started releases the key when the job first starts.
$worker = new Worker($queue, processes: 1, output: 'quiet');
$worker->handle('scan', function ($job, $n) use ($dsn) {
    $other = new Queue($dsn);
    $n > 1 || $other->push('scan', 2, unique: 'disk', uniqueScope: 'until_started');
    record($dsn, "scan $n");
});
$queue->push('scan', 1, unique: 'disk', uniqueScope: 'until_started');
work($worker);
echo implode(', ', ledger($dsn)), "\n";

// An idempotent push can be repeated.
$id = $queue->push('bill', 1, id: 'bill-7', idempotent: true);
show('repeated push', $queue->push('bill', 1, id: 'bill-7', idempotent: true));
show('ready', $queue->stats('default')->ready);
echo exception_class(fn () => $queue->push('bill', 1, id: 'bill-7')), "\n";
$queue->reserve()->done();
show('repeated push after done', $queue->push('bill', 1, id: 'bill-7', idempotent: true));
show('ready', $queue->stats('default')->ready);

foreach ([['onDuplicate' => 'replace'], ['uniqueScope' => 'until_started'], ['unique' => 'k', 'maxWait' => 5], ['idempotent' => true],
    ['id' => 'x', 'idempotentFor' => 5], ['unique' => 'k', 'onDuplicate' => 'drop']] as $options) {
    print_exception(fn () => $queue->push('x', null, ...$options));
}
?>
--EXPECTF--
keep returns the owner: true
payload: 1
exception has the owner: true
replace returns the owner: true
delayed 4
the first 5
successor has a new id: true
replace updates the successor: true
reserved while the owner runs: null
the successor 7
scan 1, scan 2
repeated push: "bill-7"
ready: 1
JobQueue\DuplicateJob
repeated push after done: "bill-7"
ready: 0
ValueError: %Aunique%A
ValueError: %Aunique%A
ValueError: %Areplace%A
ValueError: %Aid%A
ValueError: %Aidempotent%A
ValueError: %Akeep%A
