--TEST--
limit(), removeLimit(), limits() and JobInfo::$blockedBy (rules U1, U4, U7)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Queue;

$queue = new Queue('memory:');
$queue->limit('sync', concurrency: 5, note: 'slow');
$queue->limit('sync', 'shop:*', rate: 1, per: 60, ordered: true, weight: null);
$queue->push('a', null, queue: 'sync', group: 'shop:1');
$id = $queue->push('b', null, queue: 'sync', group: 'shop:1');
$job = $queue->reserve('sync');
foreach ($queue->limits() as $limit) {
    $limit['setBy'] = strstr($limit['setBy'], ' (', true);
    $limit['setAt'] = get_class($limit['setAt']);
    echo json_encode($limit), "\n";
}
echo $queue->find($id)->blockedBy, "\n";
$job->done();
$info = $queue->find($id);
echo $info->blockedBy, ' ', get_class($info->blockedUntil), "\n";

show('limit removed', $queue->removeLimit('sync', 'shop:*'));
show('removed again', $queue->removeLimit('sync', 'shop:*'));
show('reserved', $queue->reserve('sync')->name);
show('limits of sync', count($queue->limits('sync')));
show('limits of other', count($queue->limits('other')));

foreach ([['sync'], ['sync', null, null, null, null, null, 2], ['sync', 'concurency' => 2], ['sync', "a\0b", 'rate' => 1], ['sync', 'a', 'ordered' => 'no']] as $arguments) {
    echo exception_class(fn () => $queue->limit(...$arguments)), "\n";
}
?>
--EXPECT--
{"queue":"sync","group":null,"name":null,"tag":null,"arg":null,"concurrency":5,"rate":null,"quota":null,"per":null,"weight":null,"ordered":null,"concurrencyUsed":1,"rateUsed":0,"quotaUsed":null,"unreadable":false,"setBy":"the application","setAt":"DateTimeImmutable","note":"slow"}
{"queue":"sync","group":"shop:*","name":null,"tag":null,"arg":null,"concurrency":null,"rate":1,"quota":null,"per":60,"weight":null,"ordered":true,"concurrencyUsed":null,"rateUsed":null,"quotaUsed":null,"unreadable":false,"setBy":"the application","setAt":"DateTimeImmutable","note":null}
group_concurrency
group_rate DateTimeImmutable
limit removed: true
removed again: false
reserved: "b"
limits of sync: 1
limits of other: 0
ValueError
ArgumentCountError
ValueError
ValueError
TypeError
