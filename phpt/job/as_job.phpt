--TEST--
Job classes: pushed by their properties, rebuilt by named arguments with declared types (rules B2, A7)
--DESCRIPTION--
job_summary() prints NAME STATE REASON LAST_OUTCOME and the counters. REASON is "-" unless the job
is dead. work() runs a worker until its queues are empty; ledger() returns the lines that any
process has passed to record().
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, BigInt, Bytes, Job, Queue, Worker};

enum Kind: string { case Invoice = 'inv'; }
class Day extends DateTimeImmutable {}

#[AsJob('mail.send', queue: 'mail', tries: 7, priority: 3, version: 2, unique: 'number', backoff: [1, 2])]
final class SendMail
{
    public function __construct(private int $number, protected Kind $kind, public readonly DateTime $when, private Day $day, private ?BigInt $large,
        private Bytes $raw, private float $ratio = 1.0, private array $rows = [], private Kind|string|null $either = null) {}
    public function handle(Job $job): void
    {
        global $dsn;
        record($dsn, json_encode([$job->name, $job->payload['number'], $this->number, $this->kind, get_class($this->when), $this->when->format('c'), get_class($this->day),
            (string) $this->large, bin2hex((string) $this->raw), $this->ratio, $this->rows, $this->either]));
    }
}
#[AsJob('plain')] class Plain { public function handle() { global $dsn; record($dsn, 'plain ' . func_num_args()); } }
#[AsJob('both')] class Both { public function __construct(public int $n) {} public function handle(Job $job, mixed $payload) { global $dsn; record($dsn, "both $payload[n] $this->n"); } }
#[AsJob('strict')] class Strict { public function __construct(public int $n, public ?Kind $k = null) { if ($n === 13) throw new DomainException('unlucky'); } public function handle() {} }
#[AsJob('no.property')] class NoProperty { public function __construct(int $n) {} public function handle() {} }
#[AsJob('empty')] class NoHandle {}
class NoAttribute { public function handle() {} }
class Child extends Plain {}

$dsn = store();
$queue = new Queue($dsn);
$mail = new SendMail(5, Kind::Invoice, new DateTime('2026-01-02 03:04:05 UTC'), new Day('2026-01-01'), new BigInt('18446744073709551615'), new Bytes("\0\xff"), either: 'text');
$id = $queue->push($mail);
$info = $queue->find($id);
echo "$info->name $info->queue $info->version $info->priority ", json_encode($info->options), ' ', implode(' ', array_keys($info->payload)), "\n";
show('second push returns the first id', $queue->push($mail) === $id);
show('overridden priority', $queue->find($queue->push($mail, queue: 'mail', unique: 'own', priority: 9))->priority);
foreach ([new Plain, new Both(4)] as $job) {
    $queue->push($job);
}
$ids = [
    'wrong type' => $queue->push('strict', ['n' => 'abc']), 'missing' => $queue->push('strict', []),
    'no map' => $queue->push('strict', 5), 'no case' => $queue->push('strict', ['n' => 1, 'k' => 'nope']), 'throws' => $queue->push('strict', ['n' => 13]),
    'valid' => $queue->push('strict', ['n' => 1, 'k' => 'inv']),
];
$worker = new Worker($queue, processes: 1);
$worker->register(SendMail::class, Plain::class, Both::class)->register('Strict');
work($worker, 'mail,default');
echo implode("\n", ledger($dsn)), "\n";
foreach ($ids as $what => $id) {
    $info = $queue->find($id);
    echo "$what: ", $info ? job_summary($info) . ' | ' . $info->lastError['message'] : 'done', "\n";
}
print_exception(fn () => $queue->push(new NoAttribute));
print_exception(fn () => $queue->push(new Child));
print_exception(fn () => $queue->push(new NoProperty(1)));
print_exception(fn () => $queue->push(new Plain, 5));
print_exception(fn () => $worker->register(NoHandle::class));
print_exception(fn () => $worker->register('Missing'));
print_exception(fn () => $worker->register(NoAttribute::class));
?>
--EXPECTF--
mail.send mail 2 3 %s number kind when day large raw ratio rows either
second push returns the first id: true
overridden priority: 9
["mail.send",5,5,"inv","DateTime","2026-01-02T03:04:05+00:00","Day","18446744073709551615","00ff",1,[],"text"]
["mail.send",5,5,"inv","DateTime","2026-01-02T03:04:05+00:00","Day","18446744073709551615","00ff",1,[],"text"]
plain 0
both 4 4
wrong type: strict dead undecodable failed failures=0 crashes=0 releases=0 | payload.n: parameter $n of Strict expects int, got string
missing: strict dead undecodable failed failures=0 crashes=0 releases=0 | payload.n: missing, but required by the constructor of Strict
no map: strict dead undecodable failed failures=0 crashes=0 releases=0 | payload: expected a map of the constructor parameters of Strict
no case: strict dead undecodable failed failures=0 crashes=0 releases=0 | payload.k: parameter $k of Strict expects ?Kind, got string 'nope', which is not one of the cases
throws: strict delayed - failed failures=1 crashes=0 releases=0 | unlucky
valid: done
ValueError: class NoAttribute is not a job class: it lacks the attribute #[JobQueue\AsJob]
ValueError: class Child is not a job class: it lacks the attribute #[JobQueue\AsJob]
JobQueue\PayloadException: payload.n: class NoProperty has no property for its constructor parameter $n
ValueError: cannot pass a payload together with a job object; pass either the object or a name and a payload
ValueError: job class NoHandle has no method handle()
ValueError: class "Missing" not found
ValueError: class NoAttribute is not a job class: it lacks the attribute #[JobQueue\AsJob]
