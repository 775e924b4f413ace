--TEST--
A worker refuses to run inside a Fiber, because a handler could suspend it (rule D7)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

$queue = new Queue('memory:');
$queue->push('suspends');
$worker = (new Worker($queue, processes: 0))->handle('suspends', fn () => Fiber::suspend());
(new Fiber(fn () => print_exception(fn () => work($worker))))->start();
(new Fiber(fn () => print_exception($worker->runNext(...))))->start();
echo 'ready: ', $queue->stats('default')->ready, "\n";
--EXPECT--
LogicException: a worker cannot run inside a Fiber; start it from the main program, outside the event loop (handlers may use fibers)
LogicException: a worker cannot run inside a Fiber; start it from the main program, outside the event loop (handlers may use fibers)
ready: 1
