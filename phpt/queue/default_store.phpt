--TEST--
Without a DSN, only a worker or a migration creates jobqueue.db (rule B11)
--EXTENSIONS--
jobqueue
--ENV--
JOBQUEUE_DSN=
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

mkdir($directory = sys_get_temp_dir() . '/jobqueue-' . bin2hex(random_bytes(8)));
chdir($directory);

// The two queues name the same file, but must not share a connection.
$explicit = new Queue('sqlite:jobqueue.db');
$queue = new Queue();
print_exception(fn () => $queue->push('a'));
echo exception_class(fn () => $queue->pushMany([['a']])), ' ', exception_class(fn () => $queue->chain(['a'])), "\n";
show('files', glob('*'));

(new Worker(new Queue(), processes: 0))->runNext();
show('found', $explicit->find($queue->push('a'))->name);
array_map(unlink(...), glob('*'));
rmdir($directory);
?>
--EXPECTF--
ValueError: JOBQUEUE_DSN is not set, and the default store %s/jobqueue.db does not exist; %s migrate%s
ValueError ValueError
files: []
jobqueue: JOBQUEUE_DSN is not set; creating the store %s/jobqueue.db
found: "a"
