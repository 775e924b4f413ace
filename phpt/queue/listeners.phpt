--TEST--
job.pushed fires after the store confirms the push; a listener that throws has no effect (rule M2)
--DESCRIPTION--
36 in the output is the length of a generated job id, so it means that the push succeeded.
--EXTENSIONS--
jobqueue
--INI--
error_log=
log_errors_max_len=0
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Event, Queue};

#[AsJob('mail.send')]
final class SendMail
{
    public function __construct(private int $to) {}
    public function handle(): void {}
}

$queue = new Queue('memory:');
$queue->on('job.pushed', function (Event $e) use ($queue) {
    echo "$e->name {$e->data['name']} ", strlen($e->data['id']), " $e->connection $e->queue ", var_export($e->job, true), ' ', $queue->stats('default')->ready, "\n";
});
ini_set('error_log', '/dev/null');
$queue->on('job.pushed', fn () => throw new DomainException('listener'));
show('length of the id', strlen($queue->push('a')));
incomplete_push($queue, [['b', null, 'queue' => 'more'], ['c', fn () => 1], new SendMail(2)]);
$queue->push(new SendMail(3)); // the event has the job's name, not the class name
print_exception(fn () => $queue->on('job.done', 'strlen'));
print_exception(fn () => $queue->on('job.processed', 'strlen'));
// The garbage collector finds the cycle between the queue and its listener.
$queue = null;
show('cycle collected', gc_collect_cycles() > 0);
?>
--EXPECT--
job.pushed a 36 default default NULL 1
length of the id: 36
job.pushed b 36 default more NULL 2
job.pushed mail.send 36 default default NULL 2
job.pushed mail.send 36 default default NULL 3
ValueError: unknown event "job.done"; a Queue has job.pushed
ValueError: "job.processed" is an event of a Worker, not of a Queue
cycle collected: true
