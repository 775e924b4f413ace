--TEST--
A class or object from a resolver keeps the options of its #[AsJob] (rule G6)
--DESCRIPTION--
A resolver is a callback that supplies the handler for a job name that is not registered. work()
runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--CAPTURE_STDIO--
STDOUT
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Job, Queue, Worker};

#[AsJob('charge', tries: 1, timeout: 3000)]
class Charge
{
    public function __construct(public int $amount) {}
    public function handle(Job $job): void
    {
        echo "charge $this->amount ", json_encode($job->remaining() > 2000), "\n";
        throw new RuntimeException();
    }
    public function failed(): void { echo "failed $this->amount\n"; }
}

foreach ([0, 1] as $processes) {
    foreach ([Charge::class, new Charge(7)] as $handler) {
        $queue = new Queue(store());
        $id = $queue->push('charge', ['amount' => 5]);
        $newer = $queue->push('charge', ['amount' => 6], version: 2);
        work((new Worker($queue, processes: $processes, backoff: 0))->resolver(fn () => $handler));
        echo $queue->find($id)->failures, ' ', $queue->find($newer)->state->value, "\n";
    }
}
?>
--EXPECT--
charge 5 true
failed 5
1 delayed
charge 7 true
failed 7
1 delayed
charge 5 true
failed 5
1 delayed
charge 7 true
failed 7
1 delayed
