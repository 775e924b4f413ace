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
// This part needs an idle event. With stopWhenEmpty, the worker could stop before its child fires
// one, so the idle listener stops the worker instead.
$worker->on('idle', fn () => in_array('run three', ledger($dsn), true) && $worker->stop());
show('exit code', $worker->run(output: 'quiet', maxTime: 20));
$lines = ledger($dsn);
foreach (['one', 'two', 'three'] as $id) {
    echo array_search("run $id", $lines) > 0 && str_starts_with($lines[array_search("run $id", $lines) - 1], 'looping') ? "looping before $id\n" : "no looping before $id\n";
}
show('idle event fired', in_array('idle NULL []', $lines, true));
show('events have no job or data', count(preg_grep('/^looping NULL \[\]$/', $lines)) + count(preg_grep('/^(idle|run)/', $lines)) === count($lines));
echo "-- vetoed until the file exists\n";

unlink(ledger_path($dsn));
$queue->push('record', id: 'four');
$open = test_dir($dsn) . '/open';
$worker = new Worker($queue, processes: 2, sleep: 0.02);
$worker->handle('record', fn (Job $job) => record($dsn, "run $job->id"));
$worker->on('looping', function () use ($dsn, $open, $worker) {
    if (is_file($open)) {
        return true;
    }
    record($dsn, 'closed ' . getmypid());
    $vetoes = array_count_values(ledger($dsn));
    if (count($vetoes) === 2 && min($vetoes) >= 10) {
        $worker->stop();
    }
    return false;
});
$worker->run(output: 'quiet'); // until both children have vetoed repeatedly
$deliveries = $queue->find('four')?->deliveries;
show('exit code', $worker->run(stopWhenEmpty: true));
show('vetoed job ran', in_array('run four', ledger($dsn), true));
show('at least two vetoes', count(ledger($dsn)) >= 2);
show('state', $queue->find('four')?->state->value);
show('at most three deliveries', $deliveries <= 3);
touch($open);
show('exit code', work($worker));
show('last line', ledger($dsn)[array_key_last(ledger($dsn))]);
unlink($open);
echo "-- inline\n";
$queue->push('record', id: 'five');
$inline = new Worker($queue, processes: 0, sleep: 0.02);
$inline->handle('record', fn (Job $job) => record($dsn, "run $job->id"));
$inline->on('looping', fn () => is_file($open));
$inline->on('idle', fn () => record($dsn, 'idle'));
show('exit code', work($inline));
show('state', $queue->find('five')->state->value);
touch($open);
show('exit code', work($inline));
show('state', $queue->find('five')?->state->value);
show('last lines', array_slice(ledger($dsn), -2));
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
show('exit code', $worker->run(['mail', 'sms'], output: 'quiet', maxTime: 20));
echo implode("\n", ledger($dsn)), "\n";
?>
--EXPECTF--
exit code: 0
looping before one
looping before two
looping before three
idle event fired: true
events have no job or data: true
-- vetoed until the file exists
Worker %s watching default (2 processes)
Stopping: the queues are empty (vetoed: default)
Ran 0 jobs
exit code: 0
vetoed job ran: false
at least two vetoes: true
state: "ready"
at most three deliveries: true
exit code: 0
last line: "run four"
-- inline
exit code: 0
state: "ready"
exit code: 0
state: null
last lines: ["run five","idle"]
-- paused and resumed, in order and once
exit code: 0
queue.paused mail
queue.paused sms
queue.resumed sms