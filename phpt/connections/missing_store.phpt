--TEST--
Creating a worker and inspecting its store does not create the file (rule B11)
--EXTENSIONS--
jobqueue
--FILE--
<?php
use JobQueue\{Console, Queue, Worker};

$file = sys_get_temp_dir() . '/' . uniqid('missing') . '.db';
Console::run(['jobs.php', 'stats', '--quiet'], new Worker(new Queue("sqlite:$file")));
var_dump(file_exists($file));
?>
--EXPECT--
bool(false)
