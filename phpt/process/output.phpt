--TEST--
Output buffers are neither lost nor duplicated; children have separate state and random numbers (rule D7)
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
use JobQueue\{Job, Queue, Worker};

mt_srand(5);
$dsn = store();
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 2);
$worker->handle('changes state', function (Job $job) use ($dsn) {
    ob_start();
    echo "contents of an unflushed buffer\n";
    date_default_timezone_set('Asia/Kathmandu');
    setlocale(LC_ALL, 'C.UTF-8');
    ini_set('precision', 3);
    error_reporting(0);
    set_error_handler(fn () => true);
    umask(0777);
    putenv('TZ=Asia/Kathmandu');
    chdir('/');
    exit(1);
}, tries: 1);
$worker->handle('inspect', fn () => record($dsn, date_default_timezone_get() . ' ' . ini_get('precision') . ' ' . ob_get_level() . ' ' . (error_reporting() === E_ALL ? 'E_ALL' : error_reporting())));
$worker->handle('random', function () use ($dsn) { record($dsn, 'random ' . mt_rand() . ' ' . getmypid()); usleep(20000); });
ob_start();
echo "before the fork\n";
$queue->push('changes state', id: 'm');
foreach (range(1, 6) as $i) {
    $queue->push('inspect');
}
foreach (range(1, 20) as $i) {
    $queue->push('random', queue: 'random');
}
work($worker);
$info = $queue->find('m');
echo $info->state->value, ' ', abs($info->diedAt->getTimestamp() - time()) < 60 ? 'right time' : $info->diedAt->format('c'), "\n";
ob_end_flush();
work($worker, 'random');
$lines = ledger($dsn);
echo implode(' | ', array_unique(array_filter($lines, fn ($n) => !str_starts_with($n, 'random')))), "\n";
$random = preg_grep('/^random/', $lines);
$numbers = array_map(fn ($n) => explode(' ', $n)[1], $random);
show('jobs', count($random));
show('all random numbers differ', count(array_unique($numbers)) === 20);
?>
--EXPECT--
before the fork
contents of an unflushed buffer
dead right time
UTC 14 0 E_ALL
jobs: 20
all random numbers differ: true
