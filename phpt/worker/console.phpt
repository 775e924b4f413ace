--TEST--
Console::run with a given worker and with --bootstrap; exit codes (rules G2, J1)
--DESCRIPTION--
ledger() returns the lines that any process has passed to record().
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Console, Queue, Worker};

$dsn = store();
$queue = new Queue($dsn);
$queue->push('hello', 'world');
$queue->push('hello', 'queue', queue: 'other');
$worker = (new Worker($queue, output: 'quiet'))->handle('hello', fn ($job, $payload) => record($dsn, "$payload"));
show('exit code with a worker', Console::run(['app', 'work', '--stop-when-empty', '--queue=default,other', '--processes=1'], $worker));
print_r(ledger($dsn));
file_put_contents($bootstrap = test_dir($dsn) . '/bootstrap.php', '<?php return (new JobQueue\Worker(new JobQueue\Queue(' . var_export($dsn, true)
    . '), output: "quiet"))->handle("hello", fn ($job, $payload) => record(' . var_export($dsn, true) . ', "bootstrap $payload"));');
$queue->push('hello', 'again');
show('exit code with a bootstrap file', Console::run(['app', 'work', "--bootstrap=$bootstrap", '--once']));
print_r(array_slice(ledger($dsn), 2));
show('exit code with a directory as bootstrap', Console::run(['app', 'work', '--bootstrap=' . __DIR__, '--once']));
print_exception(fn () => Console::run([5]));
show('exit code of workers', Console::run(['app', 'workers', "--dsn=$dsn", '--quiet']));
?>
--EXPECTF--
exit code with a worker: 0
Array
(
    [0] => world
    [1] => queue
)
exit code with a bootstrap file: 0
Array
(
    [0] => bootstrap again
)
%Aexit code with a directory as bootstrap: 2
TypeError: argv: expected a list of strings without NUL bytes, got an element of type int
%Aexit code of workers: 0
