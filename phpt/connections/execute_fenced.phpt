--TEST--
executeFenced() runs a statement only under a valid lease; fingerprint() (rules O1, O2, C11)
--DESCRIPTION--
executeFenced() runs a Lua script in Redis atomically with a check that this attempt still owns the
job. fingerprint() is a hash of the job's name, version and payload. work() runs a worker until its
queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('redis');
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, LeaseLost, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$add = fn (int $n) => ["return redis.call('INCRBY', KEYS[1] .. ':sum', ARGV[1])", [$n]];
$sum = ["return redis.call('GET', KEYS[1] .. ':sum')"];
foreach ([0, 1] as $processes) {
    $worker = new Worker($queue, processes: $processes, output: 'quiet');
    $worker->handle('insert', function (Job $job, $n) use ($add, $sum, $dsn) {
        record($dsn, json_encode([$job->executeFenced($add($n)), (int) $job->executeFenced($sum)]));
    });
    $queue->push('insert', 5);
    $queue->push('insert', 6);
    work($worker);
}
echo implode(' ', ledger($dsn)), "\n";

// A lost lease and an invalid statement both throw.
$queue->push('fenced', ['a' => 1], id: 'one');
$stale = $queue->reserve('default', lease: 1);
wait_until(function () use ($queue, &$fresh) { return $fresh = $queue->reserve(); }, 'the lease to expire');
echo exception_class(fn () => $stale->executeFenced($add(1000))), "\n";
echo exception_class(fn () => $fresh->executeFenced(['not Lua'])), "\n";
show('sum', (int) $fresh->executeFenced($sum));
print_exception(fn () => $fresh->executeFenced(['return 1', 'x']));
$same = $fresh->fingerprint();
show('length of the fingerprint', strlen($same));
show('same for both deliveries', $stale->fingerprint() === $same);
$fresh->done();
foreach ([['fenced', ['a' => 1], true], ['fenced', ['a' => 2], false], ['other', ['a' => 1], false]] as [$name, $payload, $equal]) {
    $queue->push($name, $payload);
    $job = $queue->reserve();
    show('fingerprint compares as expected', ($job->fingerprint() === $same) === $equal);
    $job->done();
}
?>
--EXPECTF--
[5,5] [11,11] [16,16] [22,22]
JobQueue\LeaseLost
ValueError
sum: 22
ValueError: statement: expected a script or [script, [parameter, ...]], with up to 100 nulls, booleans, numbers or strings as parameters
length of the fingerprint: 64
same for both deliveries: true
fingerprint compares as expected: true
fingerprint compares as expected: true
fingerprint compares as expected: true
