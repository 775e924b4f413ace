--TEST--
Timeouts interrupt sleeps and loops with an exception; the child is killed if it swallows the exception (rules I1, I2, D1)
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
use JobQueue\{Job, Queue, JobTimeout, Worker};

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 4, timeout: 0.3, timeoutGrace: 2, backoff: 3600);
// Registers a cleanup, which must run although the job times out.
$cleaned = fn (Job $job) => $job->defer(fn () => record($dsn, "cleaned $job->name"));
$worker->handle('sleeps', function (Job $job) use ($cleaned) { $cleaned($job); sleep(20); });
$worker->handle('loops', function (Job $job) use ($cleaned) { $cleaned($job); for ($i = 0;; $i++); });
$worker->handle('wraps', function () { try { usleep(9000000); } catch (JobTimeout $e) { throw new RuntimeException('wrapped', 0, $e); } });
$worker->handle('swallows', function () { while (true) { try { usleep(9000000); } catch (JobTimeout $e) { } } });
$worker->handle('finishes', function () use ($dsn) { try { sleep(20); } catch (JobTimeout $e) { record($dsn, $e->getMessage() . ' ' . $e->errorCode); } });
$worker->handle('fiber', function () { (new Fiber(function () { while (true); }))->start(); });
$worker->handle('own limit', function (Job $job) use ($dsn) { usleep(600000); record($dsn, 'own ' . var_export($job->remaining() > 5, true)); }, timeout: 3600);
$worker->handle('no limit', function (Job $job) use ($dsn) { usleep(600000); record($dsn, 'none ' . var_export($job->remaining(), true)); });
$worker->handle('no retry', fn () => sleep(20), failOnTimeout: true);
$ids = [];
foreach (['sleeps', 'loops', 'wraps', 'swallows', 'finishes', 'fiber', 'own limit', 'no retry'] as $name) {
    $ids[$name] = $queue->push($name);
}
$ids['no limit'] = $queue->push('no limit', timeout: 0);
show('exit code', work($worker));
foreach ($ids as $name => $id) {
    echo str_pad($name, 12), job_summary($queue->find($id)), "\n";
}
$lines = ledger($dsn);
sort($lines);
echo implode("\n", $lines), "\n";
?>
--EXPECT--
exit code: 0
sleeps      sleeps delayed - timed_out failures=1 crashes=0 releases=0
loops       loops delayed - timed_out failures=1 crashes=0 releases=0
wraps       wraps delayed - timed_out failures=1 crashes=0 releases=0
swallows    swallows delayed - timed_out failures=1 crashes=0 releases=0
finishes    finishes delayed - timed_out failures=1 crashes=0 releases=0
fiber       fiber delayed - timed_out failures=1 crashes=0 releases=0
own limit   gone
no retry    no retry dead timed_out timed_out failures=1 crashes=0 releases=0
no limit    gone
cleaned loops
cleaned sleeps
none NULL
own true
the job exceeded its timeout of 0.3 s timed_out
