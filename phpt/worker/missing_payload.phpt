--TEST--
A handler that requires an array gets an empty one for a job without a payload (rule A3)
--EXTENSIONS--
jobqueue
--FILE--
<?php
$queue = new JobQueue\Queue('memory:');
$worker = new JobQueue\Worker($queue);
$worker->handle('array', fn (array $payload) => print json_encode($payload) . "\n");
$worker->handle('nullable', fn (?array $payload) => print json_encode($payload) . "\n");
$worker->handle('mixed', fn ($job, mixed $payload) => print json_encode($payload) . "\n");
foreach (['array', 'nullable', 'mixed'] as $name) {
    $queue->push($name);
    $worker->runNext();
}
?>
--EXPECT--
[]
null
null
