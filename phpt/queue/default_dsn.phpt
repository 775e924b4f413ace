--TEST--
The order of the places in which JOBQUEUE_DSN is looked up (rule B11)
--EXTENSIONS--
jobqueue
--ENV--
JOBQUEUE_DSN=memory:?queue=inherited
--FILE--
<?php
use JobQueue\{Console, Queue, Worker};

function print_source(): void
{
    $queue = new Queue();
    echo $queue->find($queue->push('job'))->queue, "\n";
}
print_source();
$_ENV['JOBQUEUE_DSN'] = 'memory:?queue=env';
print_source();
$_SERVER['JOBQUEUE_DSN'] = 'memory:?queue=server';
print_source();
$_ENV['JOBQUEUE_DSN_OTHER'] = 'memory:?queue=command';
$worker = (new Worker(new Queue(), processes: 0))->handle('job', fn () => null);
Console::run(['jobs.php', 'work', 'other', '--once', '--quiet'], $worker);
print_source();
putenv('JOBQUEUE_DSN_OTHER=memory:?queue=putenv');
print_source();
?>
--EXPECT--
inherited
env
server
command
putenv
