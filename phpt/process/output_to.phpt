--TEST--
The output option sends the worker's log to a stream or a callable, in a pool and inline (rule G4)
--DESCRIPTION--
An inline worker runs jobs in the calling process instead of in child processes. job_summary()
prints NAME STATE REASON LAST_OUTCOME and the counters. REASON is "-" unless the job is dead.
--EXTENSIONS--
jobqueue
--INI--
display_errors=0
log_errors=1
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

ini_set('error_log', $log = tempnam(sys_get_temp_dir(), 'jobqueue-phpt-'));
$queue = new Queue($dsn = store());
$normalize = fn (string $text) => preg_replace(['/^\[.*?\] /m', '/^Worker \S+/m', '/\S+ \d+ ms$/m'], ['', 'Worker ID', 'ID 0 ms'], $text);
$oneLine = fn (string $text) => implode(' | ', explode("\n", trim($normalize($text))));

// A stream works even if the application closes it after the start, in a pool and inline.
$path = ledger_path($dsn);
foreach ([1, 0] as $processes) {
    $file = fopen($path, 'w');
    fwrite($file, "before\n");
    $worker = (new Worker($queue, processes: $processes, output: $file, stopWhenEmpty: true))->handle('ok', fn () => null);
    $worker->on('worker.starting', fn () => is_resource($file) && fclose($file)); // the worker has duplicated the descriptor
    $queue->push('ok');
    echo $worker->run(), ' ', $oneLine(file_get_contents($path)), "\n";
}
print_exception(fn () => $worker->run()); // the stream is closed now

// The output passed to run() overrides the constructor's, even if it is a mode name.
$lines = [];
$collect = function (string $line) use (&$lines) { $lines[] = $line; };
$worker = (new Worker($queue, processes: 0, output: $collect, stopWhenEmpty: true))->handle('ok', fn () => null);
$queue->push('ok');
show('exit code', $worker->run());
echo $oneLine(implode("\n", $lines)), "\n";
$lines = [];
$worker->run(output: 'quiet');
$worker->run(output: fopen($path, 'w'));
show('lines to the overridden callable', count($lines));
show('lines in the file', substr_count(file_get_contents($path), "\n"));
$worker->run();
show('lines to the callable', count($lines));
$queue->push('ok');
show('runNext() ran a job', $worker->runNext());
show('lines after runNext()', count($lines)); // silent

// An exception or exit() in the callable is logged and otherwise ignored.
$queue->push('ok');
show('exit code if the callable throws', $worker->run(output: fn (string $line) => throw new DomainException('no')));
show('exit code if the callable exits', $worker->run(output: function () { exit(3); }));
show('exit code with an array callable', $worker->run(output: [new ArrayObject(), 'append'])); // any callable
$logged = preg_replace('/^\[.*?\] /m', '', file_get_contents($log));
echo implode("\n", array_unique(explode("\n", trim($logged)))), "\n";
show('logged exceptions', substr_count($logged, 'DomainException'));
show('ready', $queue->stats('default')->ready);

// A fatal error in the callable ends the process without using up a job's try.
$queue->push('ok', id: 'kept');
if (!$pid = pcntl_fork()) {
    $worker->run(output: fn () => trigger_error('fatal', E_USER_ERROR));
    exit(99);
}
pcntl_waitpid($pid, $status);
echo pcntl_wexitstatus($status), ' ', job_summary($queue->find('kept')), "\n";

print_exception(fn () => new Worker($queue, output: 3));
print_exception(fn () => new Worker($queue, output: ['a', 'b']));
print_exception(fn () => new Worker($queue, output: new stdClass()));
print_exception(fn () => new Worker($queue, output: fopen('php://memory', 'w')));
print_exception(fn () => $worker->run(output: $file));
print_exception(fn () => $worker->run(output: fopen('/dev/null', 'r')));
print_exception(fn () => new Worker($queue, output: 'loud'));
$lines = [];
echo $worker->run(processes: 2), ' ', $oneLine(implode("\n", $lines)), "\n";
$memory = (new Worker($other = new Queue('memory:'), output: $collect, stopWhenEmpty: true))->handle('ok', fn () => null);
$lines = [];
$other->push('ok');
show('exit code on the memory store', $memory->run());
show('lines', count($lines));

// A reference cycle through the callable is collected.
$worker = null;
$weak = WeakReference::create($cycle = new Worker($queue, processes: 0, output: function () use (&$cycle) {}));
$cycle = null;
gc_collect_cycles();
show('worker after garbage collection', $weak->get());
unlink($log);
?>
--SKIPIF--
<?php if (!extension_loaded('pcntl')) die('skip pcntl is not installed'); ?>
--EXPECTF--
0 before | Worker ID watching default (1 process) | Processed: ok ID 0 ms | Stopping: the queues are empty | Ran 1 job
0 before | Worker ID watching default (inline) | Processed: ok ID 0 ms | Stopping: the queues are empty | Ran 1 job
TypeError: output: expected auto, jobs, summary, json, quiet, a path with a slash, an open stream with a file descriptor, or a callable, got a closed or non-stream resource
exit code: 0
Worker ID watching default (inline) | Processed: ok ID 0 ms | Stopping: the queues are empty | Ran 1 job
lines to the overridden callable: 0
lines in the file: 3
lines to the callable: 3
runNext() ran a job: true
lines after runNext(): 3
exit code if the callable throws: 0
exit code if the callable exits: 0
exit code with an array callable: 0
jobqueue: the output callable threw DomainException: no
jobqueue: the output callable called exit(3), which is ignored
logged exceptions: 4
ready: 0
255 ok ready - no history failures=0 crashes=0 releases=0
TypeError: output: expected auto, jobs, summary, json, quiet, a path with a slash, an open stream with a file descriptor, or a callable, got int
TypeError: output: expected auto, jobs, summary, json, quiet, a path with a slash, an open stream with a file descriptor, or a callable, got array
TypeError: output: expected auto, jobs, summary, json, quiet, a path with a slash, an open stream with a file descriptor, or a callable, got stdClass
TypeError: output: expected auto, jobs, summary, json, quiet, a path with a slash, an open stream with a file descriptor, or a callable, got a MEMORY stream without a file descriptor
TypeError: output: expected auto, jobs, summary, json, quiet, a path with a slash, an open stream with a file descriptor, or a callable, got a closed or non-stream resource
ValueError: output: descriptor %d is not open for writing
ValueError: option "output" must be auto, jobs, summary, json, quiet, or a path with a slash, got "loud"
0 Worker ID watching default (2 processes) | Processed: ok ID 0 ms | Stopping: the queues are empty | Ran 1 job
exit code on the memory store: 0
lines: 4
worker after garbage collection: null
