--TEST--
A handler that takes a job object gets the name, version, options and schedule of its class (rule G6)
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
use JobQueue\{AsJob, Job, Queue, Worker};

#[AsJob('remind', tries: 2, backoff: 0, version: 3, cron: '0 0 29 2 *')]
final class Remind
{
    public function __construct(public int $invoice = 0) {}
}

final class RemindHandler
{
    public function __invoke(Remind $message, Job $job): void
    {
        echo "invoice $message->invoice, attempt $job->attempt\n";
        throw new RuntimeException('no');
    }

    public function failed(Remind $message): void { echo "invoice $message->invoice failed\n"; }
}

foreach (['remind' => [], Remind::class => ['tries' => 1]] as $name => $options) {
    ($queue = new Queue('memory:'))->push(new Remind(7));
    (new Worker($queue, processes: 0, tries: 5, output: 'quiet'))->handle($name, RemindHandler::class, ...$options)->run(stopWhenEmpty: true);
    echo "schedule {$queue->schedules()[0]['name']}\n";
}

$id = $queue->push('remind', ['invoice' => 'x'], version: 3);
(new Worker($queue))->handle('remind', fn (Remind $message) => null)->runNext();
echo $queue->find($id)->reason, "\n";
--EXPECT--
invoice 7, attempt 1
invoice 7, attempt 2
invoice 7 failed
schedule remind
invoice 7, attempt 1
invoice 7 failed
schedule remind
undecodable
