--TEST--
A payload that exceeds memory_limit crashes its job rather than being "undecodable"; the worker continues (rules A7, C5, D5)
--DESCRIPTION--
The two error lines come from the failure hook, the step in which the worker reports a dead job. The
hook decodes the payload again, so it runs out of memory too. job_summary() prints NAME STATE REASON
LAST_OUTCOME and the counters. REASON is "-" unless the job is dead. work() runs a worker until its
queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--SKIPIF--
<?php
if (getenv('JOBQUEUE_SANITIZED') || getenv('USE_ZEND_ALLOC') === '0') {
    die('skip memory_limit has no effect here');
}
?>
--INI--
error_log=/dev/null
display_errors=0
memory_limit=1G
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

$dsn = store('?max_payload=33554432&synchronous=normal');
$queue = new Queue($dsn);
$large = $queue->push('any', array_fill(0, 7000000, null), tries: 2, backoff: 0);
$queue->push('any', 'after');
$worker = (new Worker($queue, processes: 1))->handle('any', fn ($job, $payload) => record($dsn, gettype($payload)));
gc_mem_caches();
ini_set('memory_limit', '64M');
show('exit code', work($worker));
ini_set('memory_limit', '1G');
echo implode("\n", ledger($dsn)), "\n", job_summary($queue->find($large)), "\n";
echo $queue->find($large)->lastError['message'], "\n";
?>
--EXPECTF--
error: the failure hook of job %s ("any") failed, attempt 1/3, retrying in 1 s: Allowed memory size of 67108864 bytes exhausted %s
    at %s
    #0 %s: JobQueue\Worker->run()
    #1 %s: work()
    #2 {main}
error: the failure hook of job %s ("any") failed, attempt 2/3, retrying in 2 s: Allowed memory size of 67108864 bytes exhausted %s
    at %s
    #0 %s: JobQueue\Worker->run()
    #1 %s: work()
    #2 {main}
exit code: 0
string
any dead crashed crashed failures=0 crashes=2 releases=0
Allowed memory size of 67108864 bytes exhausted %s
