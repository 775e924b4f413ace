--TEST--
Persistent connections are reused for the same options, limited to 8, and not shared with forked processes (rule K9)
--DESCRIPTION--
work() runs a worker until its queues are empty.
--EXTENSIONS--
jobqueue
pcntl
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

function connections(): array
{
    return preg_grep('/^socket:|-wal$/', array_map(fn ($fd) => (string) @readlink($fd), glob('/proc/self/fd/*')));
}

$dsn = store();
$inherited = connections();
$open = fn () => array_diff(connections(), $inherited);
$push = fn (array $options = []) => (new Queue($dsn, $options))->push('job');

$push(['persistent' => false]);
echo 'turned off: ', count($open()), "\n";
$push(['queue' => 'a', 'readTimeout' => 30]);
$push(['readTimeout' => 30, 'queue' => 'a']);
echo 'same options: ', count($open()), "\n";
$push(['readTimeout' => 30, 'queue' => 'b']);
echo 'other queue: ', count($open()), "\n";
$push(['readTimeout' => 31]);
echo 'other options: ', count($open()), "\n";
foreach (range(11, 20) as $seconds) {
    $push(['readTimeout' => $seconds]);
}
echo 'many options: ', count($open()), "\n";

$push();
$sockets = preg_grep('/^socket:/', $open());
if (pcntl_fork() === 0) {
    $push();
    exit('shared with a child: ' . count(array_intersect($sockets, $open())) . "\n");
}
pcntl_wait($status);
$push();
echo 'lost by the parent: ', count(array_diff($sockets, $open())), "\n";

$worker = new Worker(new Queue($dsn), processes: 2);
$worker->on('worker.starting', fn () => $push(['queue' => 'other']));
$worker->handle('job', fn () => $push(['queue' => 'results']));
show('exit code', work($worker));
show('ready', (new Queue($dsn))->stats('results')->ready);
?>
--EXPECT--
turned off: 0
same options: 1
other queue: 1
other options: 2
many options: 8
shared with a child: 0
lost by the parent: 0
exit code: 0
ready: 15
