--TEST--
The looping and idle events, vetoing from looping, and the queue.paused and queue.resumed events (rules M1, M2, L1, G3)
--DESCRIPTION--
The looping event fires before each job. A listener that returns false vetoes it: no job starts. An
inline worker runs jobs in the calling process instead of in child processes. work() runs a worker
until its queues are empty; ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Event, Job, JobInfo, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
foreach (['one', 'two', 'three'] as $id) {
    $queue->push('record', id: $id);
}
$worker = new Worker($queue, processes: 1);
$worker->handle('record', fn (Job $job) => record($dsn, "run $job->id"));
foreach (['looping', 'idle'] as $name) {
    $worker->on($name, fn (Event $e) => record($dsn, $e->name . ' ' . var_export($e->job, true) . ' ' . json_encode($e->data)));
}
$worker->on('looping', fn () => throw new Exception('an exception is not a veto'));
ini_set('error_log', '/dev/null');
// This part needs an idle event. With stopWhenEmpty, the worker could stop before its child fires
// one, so the idle listener stops the worker instead.
$worker->on('idle', fn () => in_array('run three', ledger($dsn), true) && $worker->stop());
var_dump($worker->run(output: 'quiet', maxTime: 20));
$lines = ledger($dsn);
foreach (['one', 'two', 'three'] as $id) {
    echo array_search("run $id", $lines) > 0 && str_starts_with($lines[array_search("run $id", $lines) - 1], 'looping') ? "looping before $id\n" : "no looping before $id\n";
}
var_dump(in_array('idle NULL []', $lines, true), count(preg_grep('/^looping NULL \[\]$/', $lines)) + count(preg_grep('/^(idle|run)/', $lines)) === count($lines));
echo "-- vetoed until the file exists\n";

unlink(ledger_path($dsn));
$queue->push('record', id: 'four');
$open = test_dir($dsn) . '/open';
$worker = new Worker($queue, processes: 2, sleep: 0.02);
$worker->handle('record', fn (Job $job) => record($dsn, "run $job->id"));
$worker->on('looping', fn () => is_file($open) ?: record($dsn, 'closed') ?? false);
var_dump($worker->run(stopWhenEmpty: true, stopWhenEmptyFor: 0.5)); // allows time for both children to start and veto
var_dump(in_array('run four', ledger($dsn), true), count(ledger($dsn)) >= 2, $queue->find('four')?->state->value, $queue->find('four')?->deliveries <= 3);
touch($open);
var_dump(work($worker), ledger($dsn)[array_key_last(ledger($dsn))]);
unlink($open);
echo "-- inline\n";
$queue->push('record', id: 'five');
$inline = new Worker($queue, processes: 0, sleep: 0.02);
$inline->handle('record', fn (Job $job) => record($dsn, "run $job->id"));
$inline->on('looping', fn () => is_file($open));
$inline->on('idle', fn () => record($dsn, 'idle'));
var_dump(work($inline), $queue->find('five')->state->value);
touch($open);
var_dump(work($inline), $queue->find('five')?->state->value, array_slice(ledger($dsn), -2));
echo "-- paused and resumed, in order and once\n";
unlink(ledger_path($dsn));
$queue->pause('mail');
$worker = new Worker($queue, processes: 1);
$worker->handle('stop', fn () => $worker->stop());
foreach (['queue.paused', 'queue.resumed'] as $name) {
    $worker->on($name, function (Event $e) use ($dsn, $queue) {
        record($dsn, "$e->name $e->queue");
        match ("$e->name $e->queue") {
            'queue.paused mail' => $queue->pause('sms'),
            'queue.paused sms' => $queue->resume('sms'),
            'queue.resumed sms' => $queue->push('stop', queue: 'sms'),
        };
    });
}
var_dump($worker->run(['mail', 'sms'], output: 'quiet', maxTime: 20));
echo implode("\n", ledger($dsn)), "\n";
?>
--EXPECTF--
int(0)
looping before one
looping before two
looping before three
bool(true)
bool(true)
-- vetoed until the file exists
Worker %s watching default (2 processes)
Stopping: the queues are empty (vetoed: default)
Ran 0 jobs
int(0)
bool(false)
bool(true)
string(5) "ready"
bool(true)
int(0)
string(8) "run four"
-- inline
int(0)
string(5) "ready"
int(0)
NULL
array(2) {
  [0]=>
  string(8) "run five"
  [1]=>
  string(4) "idle"
}
-- paused and resumed, in order and once
int(0)
queue.paused mail
queue.paused sms
queue.resumed sms