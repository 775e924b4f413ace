--TEST--
Queue::pause, resume, restartWorkers, cancel, clear, delete (rules L1, L2, L3, F4)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, State, Worker};

$queue = new Queue(store());
$paused = fn () => implode(' ', array_map(fn ($q) => $queue->stats($q)->paused ? 'paused' : 'open', ['mail', 'other', 'never used']));
echo $paused(), "\n";
$queue->pause('mail');
echo $paused(), ' ', json_encode($queue->stats('mail')), "\n";
$queue->pause();
echo $paused(), "\n";
try {
    $queue->resume('mail');
} catch (JobQueue\ActionIncomplete) {
    echo $paused(), "\n";
}
$queue->resume();
echo $paused(), "\n";
$queue->pause('mail', ttl: 0.05);
$queue->pause('tiny', ttl: 0.0001); // must not be rounded to 0, which means forever (rule L1)
wait_until(fn () => !$queue->stats('mail')->paused && !$queue->stats('tiny')->paused, 'the pauses to expire');
echo 'expired: ', $paused(), $queue->stats('tiny')->paused ? ' tiny' : '', "\n";
$queue->pause('mail', 0);
$queue->pause(queue: 'mail', ttl: 3600);
$queue->resume(queue: 'mail');
$queue->resume('mail');
print_exception(fn () => $queue->pause('a,b'));
print_exception(fn () => $queue->pause('mail', -1));
print_exception(fn () => $queue->pause('mail', NAN));
print_exception(fn () => $queue->pause('mail', 1e12));
$queue->restartWorkers();

// cancel() makes a waiting job dead, and skips an unknown id.
$id = $queue->push('a', ['n' => 1], queue: 'mail', unique: 'key');
show('unique key', $queue->find($id)->unique);
show('unique key of another job', $queue->find($queue->push('b', queue: 'mail', delay: 60))->unique);
show('cancel a waiting job', $queue->cancel($id));
show('cancel it again', exception_class(fn () => $queue->cancel($id)));
show('cancel an unknown id', exception_class(fn () => $queue->cancel('unknown', hard: true)));
show('cancel an empty id', exception_class(fn () => $queue->cancel('')));
print_exception(fn () => $queue->cancel("\0"));
show('cancel null', exception_class(fn () => $queue->cancel(null)));
show('cancel an empty list', exception_class(fn () => $queue->cancel([])));
$info = $queue->find($id);
echo $info->state->value, ' ', $info->reason, ' ', json_encode($info->payload), "\n";
$job = $queue->reserve('mail');
show('reserved after the cancellation', $job);
$queue->push('c', id: 'c', queue: 'mail');
$job = $queue->reserve('mail');
show('cancel a reserved job', $queue->cancel('c'));
show('still reserved', $queue->find('c')->state === State::Reserved);
$job->done();

// clear() deletes ready and delayed jobs, but not dead ones.
foreach (range(1, 1200) as $i) {
    $jobs[] = ['d', $i, 'queue' => 'mail', 'delay' => $i % 2 ? 0 : 60];
}
$queue->pushMany($jobs);
show('cleared', $queue->clear('mail'));
show('cleared again', $queue->clear('mail'));
show('backlog', $queue->stats('mail')->backlog);
show('cancelled', $queue->stats('mail')->cancelled);
print_exception(fn () => $queue->clear(''));

// delete() by age includes cancelled jobs.
show('pruned in a dry run', $queue->delete(dryRun: true, olderThan: 0));
show('pruned if older than an hour', $queue->delete(olderThan: 3600));
show('pruned at any age', $queue->delete(olderThan: 0));
show('pruned again', $queue->delete(olderThan: 0));
print_exception(fn () => $queue->delete(olderThan: -1));
// Flags must be booleans; truthy values are rejected.
foreach ([-1, 'no', 0, null] as $flag) {
    print_exception(fn () => $queue->delete(all: true, dryRun: $flag));
}
print_exception(fn () => $queue->cancel('x', hard: 1));
print_exception(fn () => $queue->retry(all: 'no'));
?>
--EXPECTF--
open open open
paused open open {"queue":"mail","ready":0,"delayed":0,"blocked":0,"reserved":0,"dead":0,"cancelled":0,"retrying":0,"paused":true,"backlog":0,"oldest_ready_age":null,"capacity":0,"per_minute":[]}
paused paused paused
paused paused paused
open open open
expired: open open open
ValueError: queue must be 1 to 128 bytes of UTF-8 without commas, control characters, or leading or trailing spaces, got 3 bytes "a,b"
ValueError: ttl must be a number of seconds, 0 or more
ValueError: ttl must be a number of seconds, 0 or more
ValueError: ttl must be 0 (until resumed) to 315619200 seconds, got 1000000000000000 ms
unique key: "key"
unique key of another job: null
cancel a waiting job: 1
cancel it again: "JobQueue\\ActionIncomplete"
cancel an unknown id: "JobQueue\\ActionIncomplete"
cancel an empty id: "JobQueue\\ActionIncomplete"
ValueError: JobQueue\Queue::cancel(): Argument #1 ($ids) must not contain any null bytes
cancel null: "ValueError"
cancel an empty list: "ValueError"
dead cancelled {"n":1}
reserved after the cancellation: null
cancel a reserved job: 1
still reserved: true
cleared: 1201
cleared again: 0
backlog: 0
cancelled: 1
ValueError: queue must be %s
pruned in a dry run: 1
pruned if older than an hour: 0
pruned at any age: 1
pruned again: 0
ValueError: olderThan must be a number of seconds, 0 or more
TypeError: JobQueue\Queue::delete(): Argument #15 ($dryRun) must be of type bool, int given
TypeError: JobQueue\Queue::delete(): Argument #15 ($dryRun) must be of type bool, string given
TypeError: JobQueue\Queue::delete(): Argument #15 ($dryRun) must be of type bool, int given
TypeError: JobQueue\Queue::delete(): Argument #15 ($dryRun) must be of type bool, null given
TypeError: JobQueue\Queue::cancel(): Argument #16 ($hard) must be of type bool, int given
TypeError: JobQueue\Queue::retry(): Argument #14 ($all) must be of type bool, string given
