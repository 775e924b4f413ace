--TEST--
JobInfo::$waitingFor, and the filter signal, which only lists (rule F7)
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue('memory:');
$worker = new Worker($queue, processes: 0);
$worker->handle('review', fn (Job $job, array $names) => $job->waitForAny($names));
$worker->handle('remind', fn (Job $job) => $job->sleep('later', 3600));
$queue->push('review', ['declined', 'approved'], id: 'several');
$queue->push('review', ['disapproved'], id: 'one');
$queue->push('remind', id: 'sleeping');
$queue->push('remind', id: 'delayed', delay: 3600);
work($worker);

show('approved', array_column($queue->jobs(signal: 'approved'), 'waitingFor', 'id'));
show('any', count($queue->jobs(signal: '*')));
$sleep = $queue->find('sleeping');
show('sleep', [$sleep->waitingFor['kind'], $sleep->waitingFor['dueAt'] == $sleep->availableAt]);
show('delayed', $queue->find('delayed')->waitingFor);
foreach (['cancel', 'retry', 'delete', 'move'] as $action) {
    try {
        $queue->$action(state: 'delayed', signal: 'approved');
    } catch (Error $e) {
        echo $e->getMessage(), "\n";
    }
}
?>
--EXPECT--
approved: {"several":{"name":"declined, approved","kind":"signal","dueAt":null,"flowId":null}}
any: 2
sleep: ["sleep",true]
delayed: null
Unknown named parameter $signal
Unknown named parameter $signal
Unknown named parameter $signal
Unknown named parameter $signal
