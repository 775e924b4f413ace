--TEST--
Security: a job's name or payload cannot reach unregistered classes, functions or files (rule P1); extend() works in a child process (rule O1)
--DESCRIPTION--
work() runs a worker until its queues are empty; ledger() returns the lines that any process has
passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Job, Queue, Worker};

class Evil
{
    public function __construct(public mixed $x = null) { report('constructed'); }
    public function __wakeup() { report('woken'); }
    public function __destruct() { report('destroyed'); }
    public function __invoke() { report('invoked'); }
    public function handle() { report('handled'); }
    public static function run() { report('run'); }
}
#[AsJob('good')] class Good { public function __construct(public mixed $value) {} public function handle(Job $job) { $job->extend(); report(get_debug_type($this->value)); } }
function evil() { report('called'); }

$dsn = store();
function report(string $event): void { record($GLOBALS['dsn'], $event); }
spl_autoload_register(fn (string $class) => report("autoload $class"));

file_put_contents($file = dirname(ledger_path($dsn)) . '/evil.php', '<?php report("included");');
$queue = new Queue($dsn);
$worker = (new Worker($queue, processes: 1))->register(Good::class);
$names = ['Evil', '\\Evil', 'Evil::run', 'Evil@handle', 'Evil::class', 'evil', 'report', 'Good', 'Missing', $file, "file://$file", 'php://input', 'O:4:"Evil":0:{}'];
foreach ($names as $i => $name) {
    $queue->push($name, [], id: "job-$i");
}
// Payload values that resemble objects or callables remain plain data.
foreach ([['class' => 'Evil', '__class' => 'Evil', "\0Evil\0x" => 1], 'O:4:"Evil":1:{s:1:"x";N;}', ['$object' => 'Evil'], 'Evil::run'] as $value) {
    $queue->push('good', ['value' => $value]);
}
show('exit code', work($worker));
echo implode("\n", ledger($dsn)), "\n";
$states = array_map(function (int $i) use ($queue): string {
    $info = $queue->find("job-$i");
    return "{$info->state->value}, counted " . $info->failures + $info->crashes;
}, array_keys($names));
var_dump(array_count_values($states));
unlink($file);
?>
--EXPECTF--
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
error: this worker has no handler for "%s" version 1 on queue "default" (job job-%d); postponed for 10 s
exit code: 0
array
string
array
string
array(1) {
  ["delayed, counted 0"]=>
  int(13)
}
