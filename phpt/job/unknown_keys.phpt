--TEST--
A job class ignores and logs the keys that a newer release has added (rule A7)
--EXTENSIONS--
jobqueue
--INI--
error_log=
--FILE--
<?php
use JobQueue\{ArrayOf, AsJob, Queue, Worker};

class Line { public function __construct(public int $price) {} }
class TaxedLine { public function __construct(public int $price, public int $tax) {} }
#[AsJob('bill')]
class Bill
{
    public function __construct(#[ArrayOf(Line::class)] public array $lines, public Line|TaxedLine $total) {}
    public function handle(): void { echo json_encode($this), "\n"; }
}

$queue = new Queue('memory:');
$queue->push('bill', [
    'locale' => 'de',
    'lines' => [['price' => 1, 'unit' => 'kg'], ['price' => 2, 'unit' => 'm']],
    'total' => ['price' => 3, 'tax' => 7, 'note' => ''],
]);
(new Worker($queue, processes: 0))->register(Bill::class)->runNext();
?>
--EXPECTF--
jobqueue: job %x-%s: ignoring the payload key "locale": the constructor of Bill has no such parameter
jobqueue: job %x-%s: ignoring the payload key "unit": the constructor of Line has no such parameter
jobqueue: job %x-%s: ignoring the payload key "note": the constructor of TaxedLine has no such parameter
{"lines":[{"price":1},{"price":2}],"total":{"price":3,"tax":7}}
