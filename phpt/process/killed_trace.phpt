--TEST--
A job whose process is killed or crashes has a stack trace (rule I6)
--EXTENSIONS--
jobqueue
posix
--SKIPIF--
<?php if (getenv('USE_ZEND_ALLOC') === '0') die("skip memory_limit needs PHP's allocator"); ?>
--INI--
error_log=/dev/null
display_errors=0
memory_limit=-1
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, JobInfo, Queue, Worker};

class Supplier
{
    function __destruct() { echo "the destructor ran\n"; }
    function blocked()
    {
        exec('sleep 600'); // a frame has the line of the call, not the function's first or last line
    }
    function generator() { iterator_to_array((function () { yield $this->blocked(); })()); }
    function fiber() { (new Fiber($this->blocked(...)))->start(); }
    function signal() { posix_kill(getmypid(), 11); }
    function large() { $data = str_repeat('x', 220 << 20); sleep(600); }
    function fatal() { ini_set('memory_limit', '16M'); for ($rows = null; ; $rows = [$rows, str_repeat('x', 2000)]); } // deeper nesting can overflow the stack when PHP frees it
    function callback(Job $job) { JobQueue\Internal\JobInternals::onInterrupt($job, fn() => posix_kill(getmypid(), 9)); sleep(600); }
}

$queue = new Queue(store());
$worker = new Worker($queue, tries: 1, maxMemory: 200, timeoutGrace: 0.3);
$worker->handle(
    'call',
    fn(Job $job, string $method) => (new Supplier())->$method($job),
    failed: function (JobInfo $info, Throwable $e) {
        $found = in_array("Supplier->$info->payload", array_column($e->getTrace(), 'function'));
        echo $info->payload, $found ? '' : ' is not in the trace', ", line {$e->getLine()}: {$e->getMessage()}\n";
    },
);
foreach (['blocked' => 0.5, 'generator' => 0.5, 'fiber' => 0.5, 'callback' => 0.5, 'signal' => 0, 'large' => 0, 'fatal' => 0] as $method => $timeout) {
    $ids[] = $queue->push('call', $method, timeout: $timeout);
    work($worker);
}
echo $queue->find($ids[0])->lastError['trace'], "\n";
?>
--EXPECTF--
blocked, line 10: the job exceeded its timeout of 0.5 s and was killed in exec() at %skilled_trace.php:10
generator, line 10: the job exceeded its timeout of 0.5 s and was killed in exec() at %s:10
fiber, line 10: the job exceeded its timeout of 0.5 s and was killed in exec() at %s:10
callback, line 17: the job exceeded its timeout of 0.5 s and was killed in %s() at %s:17
signal, line 14: killed by signal 11 (SIGSEGV)%S in posix_kill() at %s:14
large, line 15: the job exceeded the memory limit (max_memory) of 200 MB and was killed in %s() at %s:15
fatal, line 16: Allowed memory size of %s:16
#0 %skilled_trace.php(10): exec()
#1 %skilled_trace.php(24): Supplier->blocked()
#2 [internal function]: {closure%S}()
%a {main}
