--TEST--
Listing, retrying and deleting dead jobs with jobs(), retry() and delete(): pagination, filters and invalid requests (rules F1, F4)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, State};

$queue = new Queue($dsn = store());
$ids = [];
foreach (['a', 'a', 'b', 'c', 'u'] as $i => $name) {
    $ids[] = $queue->push($name, ['i' => $i], queue: $i < 3 ? 'one' : 'two', unique: $name === 'u' ? 'key' : null);
}
while ($job = $queue->reserve('one,two')) {
    $job->fail("no $job->name");
}
$names = fn (array $list) => implode(' ', array_map(fn ($info) => $info->name, $list));
echo $names($queue->jobs(state: 'dead')), ' | ', $names($queue->jobs('one', 'dead')), ' | ', $names($queue->jobs(state: 'dead', name: 'a')), ' | ',
    $names($queue->jobs(state: 'dead', reason: 'failed_by_handler', limit: 2)), ' | ', $names($queue->jobs(state: 'dead', olderThan: 3600)), "\n";
show('dead in one', $queue->stats('one')->dead);
show('dead in two', $queue->stats('two')->dead);

print_exception(fn () => $queue->retry());
print_exception(fn () => $queue->retry([]));
print_exception(fn () => $queue->delete([], queue: 'one'));
print_exception(fn () => $queue->delete([])); // an empty list must not select all jobs
print_exception(fn () => $queue->retry('x', name: 'a'));
show('retried in a dry run', $queue->retry(name: 'a', dryRun: true));
show('ready', $queue->stats('one')->ready);
show('retried by name', $queue->retry(name: 'a'));
show('ready', $queue->stats('one')->ready);
$info = $queue->find($ids[0]);
show('state', $info->state);
show('failures', $info->failures);
show('payload', $info->payload);
try {
    $queue->delete([$ids[2], 'unknown', $ids[0]], state: 'dead');
} catch (JobQueue\ActionIncomplete $e) {
    show('skipped', $e->reasons == ['unknown' => 'not_found', $ids[0] => 'wrong_state']);
}
show('deleted job', $queue->find($ids[2]));
show('retried job', $queue->find($ids[0])?->state->value);

// A job whose unique key is in use is skipped and reported.
$queue->push('u', null, queue: 'two', unique: 'key');
try {
    $queue->retry([$ids[4], 'unknown']);
} catch (JobQueue\ActionIncomplete $e) {
    show('exception lists both ids', $e->reasons == [$ids[4] => 'duplicate', 'unknown' => 'not_found']);
    show('message gives both causes', (bool) preg_match('/does not exist.*unique key/', $e->getMessage()));
}
echo exception_class(fn () => $queue->retry(all: true)), "\n";
show('deleted', $queue->delete(all: true));
show('ready', count($queue->jobs('two', State::Ready)));
// A job cannot be retried after its retention has expired, even before it is purged (rule F4)
$brief = new Queue($dsn, ['keepDead' => 0.001]);
$expired = $brief->push('brief', null, queue: 'brief');
$brief->reserve('brief')->fail('no');
wait_until(function () use ($queue, $expired) {
    try {
        $queue->retry($expired, dryRun: true);
        return false;
    } catch (JobQueue\ActionIncomplete $e) {
        return isset($e->reasons[$expired]) && preg_match('/retention .* has expired|does not exist/', $e->getMessage());
    }
}, 'the end of its retention');
// A cursor works on this connection and on another one.
$queue->pushMany(array_map(fn ($i) => ["p$i", null, 'queue' => 'pages'], range(1, 7)));
$pages = [];
for ($after = null; $page = $queue->jobs('pages', State::Ready, 3, $after); $after = end($page)->cursor) {
    $pages[] = $names($page);
}
echo implode(' | ', $pages), "\n";
while ($job = $queue->reserve('pages')) {
    $job->fail('x');
}
$first = $queue->jobs('pages', 'dead', limit: 2);
$other = new Queue($dsn);
echo $names($first), ' | ', $names($queue->jobs('pages', 'dead', limit: 4, after: $first[1]->cursor)), ' | ', $names($other->jobs('pages', 'dead', limit: 4, after: $first[1]->cursor)), ' | ',
    $names($other->jobs('pages', 'dead', after: $first[0]->cursor)), "\n";
print_exception(fn () => $queue->jobs(state: 'dead', after: 'unknown'));
print_exception(fn () => $queue->jobs(state: 'dead', limit: 0));
print_exception(fn () => $queue->jobs(state: 'dead', olderThan: -1));
echo exception_class(fn () => $queue->jobs(state: 'dead', reason: 'whatever')), "\n";
?>
--EXPECT--
u c b a a | b a a | a a | u c | 
dead in one: 3
dead in two: 2
ValueError: specify ids, a filter such as queue or name, or the option "all"
ValueError: ids: the list is empty; omit it to select by a filter
ValueError: ids: the list is empty; omit it to select by a filter
ValueError: ids: the list is empty; omit it to select by a filter
ValueError: specify either ids or a filter, not both
retried in a dry run: 2
ready: 0
retried by name: 2
ready: 2
state: \JobQueue\State::Ready
failures: 0
payload: {"i":0}
skipped: true
deleted job: null
retried job: "ready"
exception lists both ids: true
message gives both causes: true
JobQueue\ActionIncomplete
deleted: 1
ready: 2
p1 p2 p3 | p4 p5 p6 | p7
p7 p6 | p5 p4 p3 p2 | p5 p4 p3 p2 | p6 p5 p4 p3 p2 p1
ValueError: after: invalid cursor (use the cursor of a listed job, not its id)
ValueError: limit must be 1 to 1000, got 0
ValueError: olderThan must be a number of seconds, 0 or more
ValueError
