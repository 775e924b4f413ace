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
?>
--EXPECTF--
2 1
2 deleted, 1 skipped: running jobs cannot be deleted; cancel them, or repeat this when they have ended (job "%s")
