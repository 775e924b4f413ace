--TEST--
Job classes: scalars are not coerced, maps convert to stdClass, and no payload means no arguments (rules A5, A7)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Queue, Worker};

#[AsJob('typed')] class Typed
{
    public function __construct(public int $i = 1, public float $f = 2.0, public bool $b = false, public string $s = '', public int|string|null $u = null,
        public ?stdClass $o = null, public $free = null) {}
    public function handle(): void { global $dsn; record($dsn, json_encode($this, JSON_PRESERVE_ZERO_FRACTION)); }
}

$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 0);
$worker->register(Typed::class);
$object = (object) ['a' => 1, '7' => (object) []];
$queue->push(new Typed(o: $object, free: 1.5));
$queue->push('typed');
$queue->push('typed', ['f' => 5, 'u' => 'x', 'o' => []]);
$ids = [];
foreach ([['i' => 1.5], ['i' => 1.0], ['i' => '5'], ['i' => true], ['b' => 1], ['b' => ''], ['s' => 5], ['s' => false], ['f' => '1'], ['u' => 1.5], ['o' => 'x']] as $payload) {
    $ids[] = $queue->push('typed', $payload);
}
work($worker);
echo implode("\n", ledger($dsn)), "\n";
foreach ($ids as $id) {
    $info = $queue->find($id);
    echo json_encode($info->payload, JSON_PRESERVE_ZERO_FRACTION), ' ', $info->reason, ' ', $info->lastError['message'], "\n";
}
?>
--EXPECT--
{"i":1,"f":2.0,"b":false,"s":"","u":null,"o":{"a":1,"7":[]},"free":1.5}
{"i":1,"f":2.0,"b":false,"s":"","u":null,"o":null,"free":null}
{"i":1,"f":5.0,"b":false,"s":"","u":"x","o":{},"free":null}
{"i":1.5} undecodable payload.i: parameter $i of Typed expects int, got float
{"i":1.0} undecodable payload.i: parameter $i of Typed expects int, got float
{"i":"5"} undecodable payload.i: parameter $i of Typed expects int, got string
{"i":true} undecodable payload.i: parameter $i of Typed expects int, got bool
{"b":1} undecodable payload.b: parameter $b of Typed expects bool, got int
{"b":""} undecodable payload.b: parameter $b of Typed expects bool, got string
{"s":5} undecodable payload.s: parameter $s of Typed expects string, got int
{"s":false} undecodable payload.s: parameter $s of Typed expects string, got bool
{"f":"1"} undecodable payload.f: parameter $f of Typed expects float, got string
{"u":1.5} undecodable payload.u: parameter $u of Typed expects string|int|null, got float
{"o":"x"} undecodable payload.o: parameter $o of Typed expects ?stdClass, got string
