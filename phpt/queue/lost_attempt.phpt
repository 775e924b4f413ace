--TEST--
An attempt whose lease expires appears in the job's history, and the job gets an error if that makes it dead (rule F5)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, State};

$dsn = store();
$queue = new Queue($dsn);
$id = $queue->push('mail', tries: 1);
$lost = $queue->reserve('default', 0.2);
$other = new Queue($dsn);
wait_until(fn () => $other->reserve() === null && $other->find($id)->state === State::Dead, 'the job is dead');
$info = $other->find($id);
echo $info->reason, ' ', $info->crashes, ': ', $info->lastError['message'], "\n";
foreach ($info->history as $entry) {
    echo $entry['outcome'], ': ', $entry['message'], "\n";
    show('worker equals reservedBy', $entry['worker'] === $info->reservedBy);
    show('worker is not empty', $entry['worker'] !== '');
    show('ended recently', abs($entry['ended']->getTimestamp() - time()) < 60);
}
echo exception_class(fn () => $lost->done()), "\n";
?>
--EXPECT--
crashed 1: the process or the worker that ran the job died
lease_lost: the worker's lease expired while the job was running or about to run
worker equals reservedBy: false
worker is not empty: true
ended recently: true
JobQueue\LeaseLost
