--TEST--
A stored step returns the same value in every run, and a cursor continues a loop
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Job, Queue, Step, Worker};

enum Size: string
{
    case Large = 'large';
}

#[AsJob('import')]
final class Import
{
    public function __construct(public int $rows) {}

    public function handle(Job $job): void
    {
        show('enum', $job->step('enum', fn (): Size => Size::Large));
        foreach ([1, 2] as $n) {
            show("occurrence $n", $job->step('loop', fn () => "$n in run $job->deliveries"));
        }
        show('imported', $job->step('rows', function (Step $step) use ($job) {
            show("cursor of $step->name", $step->cursor);
            while ($step->cursor < $this->rows) {
                $step->checkpoint($step->cursor + 1);
                if ($step->cursor === 2) {
                    throw new RuntimeException('interrupted');
                }
            }
            return $step->cursor;
        }));
    }
}

$queue = new Queue(store());
$worker = new Worker($queue, processes: 0, tries: 2, backoff: 0);
$worker->register(Import::class);
$worker->handle('objects', fn (Job $job) => show('with maps: object', get_debug_type($job->step('map', fn () => ['a' => 1]))), maps: 'object');
$worker->handle('dies', function (Job $job) {
    $job->step('once', fn () => print "the function runs\n");
    $job->fail('no');
});

$id = $queue->push(new Import(3), track: true);
work($worker);
foreach ($queue->steps($id) as $step) {
    show("{$step['kind']} {$step['name']} {$step['occurrence']} {$step['state']}", $step['value']);
}
$queue->push('objects');
work($worker);

$id = $queue->push('dies');
work($worker);
echo "-- retry\n";
$queue->retry($id);
work($worker);
echo "-- fresh retry\n";
$queue->retry($id, fresh: true);
work($worker);
?>
--EXPECTF--
enum: \Size::Large
occurrence 1: "1 in run 1"
occurrence 2: "2 in run 1"
cursor of rows: null
enum: \Size::Large
occurrence 1: "1 in run 1"
occurrence 2: "2 in run 1"
cursor of rows: 2
imported: 3
function enum 0 done: "large"
function loop 0 done: "1 in run 1"
function loop 1 done: "2 in run 1"
function rows 0 done: 3
with maps: object: "stdClass"
the function runs
Queue job dies %s failed permanently: no
-- retry
Queue job dies %s failed permanently: no
-- fresh retry
the function runs
Queue job dies %s failed permanently: no
