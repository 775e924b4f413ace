--TEST--
call() and callAll() convert the result of a job class by its return type (rule S2)
--EXTENSIONS--
jobqueue
--FILE--
<?php
use JobQueue\{AsJob, Job, Queue, Worker};

enum Payment: string { case Declined = 'declined'; }
class Receipt { public function __construct(public int $cents) {} }
#[AsJob('charge')]
class Charge
{
    public function __construct(public int $cents) {}
    public function handle(): Receipt|Payment { return $this->cents > 100 ? Payment::Declined : new Receipt($this->cents); }
}

$worker = new Worker($queue = new Queue('memory:'), processes: 0, output: 'quiet');
$worker->register(Charge::class);
$worker->handle('order', function (Job $job): void {
    var_dump($job->call('one', new Charge(990)), $job->callAll('all', [new Charge(5)])[0]->cents);
});
$queue->push('order');
$worker->run(stopWhenEmpty: true);
?>
--EXPECT--
enum(Payment::Declined)
int(5)
