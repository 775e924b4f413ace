--TEST--
A worker that is given no queues names a registered job that goes to another queue (rule G4)
--EXTENSIONS--
jobqueue
--FILE--
<?php
#[JobQueue\AsJob('invoice.send', queue: 'mail')]
final class SendInvoice
{
    public function handle(): void {}
}

foreach ([[], ['--queue=default']] as $options) {
    $worker = (new JobQueue\Worker(new JobQueue\Queue('memory:')))->register(SendInvoice::class);
    JobQueue\Console::run(['jobs.php', 'work', '--stop-when-empty', ...$options], $worker);
}
--EXPECTF--
Worker %s
note: the job "invoice.send" goes to the queue "mail", which this worker does not serve; name the worker's queues, as in --queue=mail,default
Stopping: %s
Ran 0 jobs
Worker %s
Stopping: %s
Ran 0 jobs
