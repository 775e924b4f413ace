--TEST--
An action that skips jobs throws ActionIncomplete with its counts (rule F7)
--EXTENSIONS--
jobqueue
--FILE--
<?php
$queue = new JobQueue\Queue('memory:');
$queue->pushMany([['mail', 1], ['mail', 2], ['mail', 3]]);
$running = $queue->reserve();
try {
    $queue->delete(state: 'any', name: 'mail');
} catch (JobQueue\ActionIncomplete $e) {
    echo "$e->affected $e->skipped\n", $e->getMessage(), "\n";
}
$running->delete();

foreach (['cancel' => [], 'retry' => [], 'delete' => [], 'move' => ['to' => 'slow']] as $action => $options) {
    try {
        $queue->$action('no_such_job', ...$options);
    } catch (JobQueue\ActionIncomplete $e) {
        echo $action, ' ', json_encode($e->reasons), "\n";
    }
}
?>
--EXPECTF--
2 1
2 deleted, 1 skipped: cannot delete job "%s": it is running; cancel it, or repeat this when it has ended
cancel {"no_such_job":"not_found"}
retry {"no_such_job":"not_found"}
delete {"no_such_job":"not_found"}
move {"no_such_job":"not_found"}
