--TEST--
executeFenced() runs a statement only under a valid lease; fingerprint() (rules O1, O2, C11)
--DESCRIPTION--
executeFenced() runs SQL (on Redis, Lua) atomically with a check that this attempt still owns the
job. fingerprint() is a hash of the job's name, version and payload. work() runs a worker until its
queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, LeaseLost, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$queue->migrate();
$table = 'app_' . bin2hex(random_bytes(4));
$key = store_kind() === 'redis' ? json_encode($table) : '';
if (store_kind() !== 'redis') {
    pdo($dsn)->exec("CREATE TABLE " . ($table = (store_kind() === 'postgres' ? 'public.' : '') . $table) . " (n BIGINT)");
}
$add = fn (int $n) => statement("INSERT INTO $table (n) VALUES (?)", "return redis.call('RPUSH', $key, ARGV[1])", $n);
$sum = statement("SELECT coalesce(sum(n), 0) FROM $table", "local s = 0 for _, n in ipairs(redis.call('LRANGE', $key, 0, -1)) do s = s + n end return s");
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
putenv('JOBQUEUE_TEST_SHORT_LEASE=1');
$queue->push('fenced', ['a' => 1], queue: 'fence', id: 'one');
$stale = $queue->reserve('fence', lease: 1);
wait_until(function () use ($queue, &$fresh) { return $fresh = $queue->reserve('fence'); }, 'the lease to expire');
echo exception_class(fn () => $stale->executeFenced($add(1000))), "\n";
echo exception_class(fn () => $fresh->executeFenced(['neither SQL nor Lua'])), "\n";
show('sum', (int) $fresh->executeFenced($sum));
print_exception(fn () => $fresh->executeFenced(['SELECT 1', 'x']));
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
[%d,5] [%d,11] [%d,16] [%d,22]
JobQueue\LeaseLost
%r(ValueError|JobQueue\\[A-Za-z]+)%r
sum: 22
TypeError: executeFenced: expected [statement, [parameter, ...]]
length of the fingerprint: 64
same for both deliveries: true
fingerprint compares as expected: true
fingerprint compares as expected: true
fingerprint compares as expected: true
