--TEST--
The working directory is restored after a job, including interrupted and inline jobs (rule D7)
--DESCRIPTION--
An inline worker runs jobs in the calling process instead of in child processes. work() runs a
worker until its queues are empty; ledger() returns the lines that any process has passed to
record().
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
chdir(__DIR__);
foreach ([1, 0] as $processes) {
    $worker = new Worker($queue, processes: $processes, tries: 1);
    $worker->handle('changes directory', function (Job $job, bool $throws) use ($dsn) {
        chdir('/usr');
        chdir('/');
        $job->defer(fn () => record($dsn, 'cleans up in ' . getcwd()));
        if ($throws) {
            throw new Exception('lost');
        }
    });
    $worker->handle('inspect', fn () => record($dsn, basename(getcwd())));
    foreach ([true, false] as $throws) {
        $queue->push('changes directory', $throws);
        $queue->push('inspect');
    }
    work($worker);
}
echo implode("\n", ledger($dsn)), "\n";
chdir('/');
echo getcwd(), "\n";
?>
--EXPECT--
cleans up in /
process
cleans up in /
process
cleans up in /
process
cleans up in /
process
/
