--TEST--
A worker that is given no queues warns of jobs in a declared queue that no worker serves (rule N14)
--EXTENSIONS--
jobqueue
--FILE--
<?php
#[JobQueue\AsJob('invoice.send', queue: 'mail')]
final class SendInvoice
{
    public function handle(): void {}
}

$queue = new JobQueue\Queue('memory:');
$queue->push(new SendInvoice());
$worker = (new JobQueue\Worker($queue))->register(SendInvoice::class);
JobQueue\Console::run(['jobs.php', 'work', '--max-time=8'], $worker);
?>
--EXPECTF--
Worker %s
note: the job "invoice.send" goes to the queue "mail", %s
warning: jobs are waiting in the queue "mail", which no worker serves; start a worker with --queue=mail
Stopping: %s
Ran 0 jobs
