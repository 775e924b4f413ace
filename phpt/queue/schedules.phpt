--TEST--
Schedules are created, controlled, previewed, and declared with #[AsJob] (rules T3, T5, T7)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\QueueInternals;
use JobQueue\{AsJob, Job, Queue, Worker};

$queue = new Queue('memory:');
foreach ([1, 2] as $_) {
    show('schedule changed', $queue->schedule('s', 'report', [7], cron: '@daily', queue: 'q', retryUntil: 60, context: ['a' => 'b']));
}
$job = $queue->find($queue->runSchedule('s'));
echo json_encode([$job->queue, $job->payload, array_keys($job->context)]), "\n";
show('nextRuns() agrees with nextRunAt', $queue->nextRuns('s', 2)[0] == $queue->schedules('q')[0]['nextRunAt']);
$queue->pauseSchedule('s');
echo json_encode($queue->schedules()), "\n";
$queue->resumeSchedule('s');
show('schedule removed', $queue->removeSchedule('s'));
show('removed again', $queue->removeSchedule('s'));
print_exception(fn () => $queue->pauseSchedule('s'));
print_exception(fn () => $queue->schedule('s', 'report', evry: 1));

$after = new DateTimeImmutable('2027-03-27T00:00:00Z');
foreach (Queue::previewSchedule('30 2 * * *', timezone: 'Europe/Berlin', count: 3, after: $after) as $run) {
    echo $run->format('c'), "\n";
}
show('previewed runs', count(Queue::previewSchedule(every: 5)));

#[AsJob('poll', every: 3600, overlap: 'skip')]
final class Poll
{
    public function __construct(public int $pages = 2) {}

    public function handle(Job $job): void
    {
        echo "{$job->context['schedule']}: $this->pages pages\n";
    }
}

#[AsJob('send', cron: '@daily')]
final class Send
{
    public function __construct(public int $invoice) {}

    public function handle(): void {}
}

$worker = (new Worker($queue))->register(Poll::class);
print_exception(fn () => $worker->register(Send::class));
$worker->storeSchedules();
QueueInternals::advanceTime($queue, 3600);
show('ran a job', $worker->runNext());
show('ran another', $worker->runNext());
?>
--EXPECTF--
schedule changed: true
schedule changed: false
["q",[7],["a","schedule","scheduled_at"]]
nextRuns() agrees with nextRunAt: true
[{"name":"s","queue":"q","job":"report","cron":"@daily","timezone":"UTC","every":null,"missed":"once","overlap":"allow","declared":false,"paused":true,"held":null,"nextRunAt":null,"lastRunAt":null,"skippedRuns":0}]
schedule removed: true
removed again: false
JobQueue\NotFound: there is no schedule "s"
ValueError: unknown option "evry", did you mean "every"?
2027-03-27T01:30:00+00:00
2027-03-28T01:00:00+00:00
2027-03-29T00:30:00+00:00
previewed runs: 5
ValueError: #[AsJob] of class Send: a declared schedule passes no arguments, %s
poll: 2 pages
ran a job: true
ran another: false
