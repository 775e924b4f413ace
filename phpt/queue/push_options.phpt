--TEST--
Push options: behaviour and validation (rules A1, B2, B6, B9)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, State};

$queue = new Queue(store());
$id = $queue->push('mail.send', ['n' => 1], queue: 'mail:{fast} ünï', delay: 60, priority: 7, id: 'order:17', version: 2, unique: 'k', tries: 5,
    timeout: 1.5, backoff: [1, 2.5, 300], context: ['trace' => 'abc'], retryUntil: 3600, expires: new DateTimeImmutable('+1 day'), onExpire: 'drop');
$info = $queue->find($id);
echo "$id {$info->name} {$info->queue} {$info->version} {$info->priority} {$info->state->value} {$info->context['trace']}\n";
$options = $info->options;
ksort($options);
echo implode(' ', array_keys($options)), "\n";
show('tries', $info->options['tries']);
show('timeout', $info->options['timeout']);
show('backoff', $info->options['backoff'] ?? null);
show('delayed', $info->availableAt > $info->enqueuedAt);
show('diedAt', $info->diedAt);
show('lastError', $info->lastError);
show('history', $info->history);
show('payloadError', $info->payloadError);

// The unique key is in use, so the first job's id is returned.
show('same key returns the first id', $queue->push('mail.send', ['n' => 2], queue: 'mail:{fast} ünï', unique: 'k') === $id);
show('same key in another queue is a new job', $queue->push('mail.send', null, queue: 'other', unique: 'k') !== $id);
try {
    $queue->push('mail.send', null, id: 'order:17');
} catch (JobQueue\DuplicateJob $e) {
    echo get_class($e), " {$e->id} {$e->errorCode} ", var_export($e->isRetryable(), true), "\n";
}
// A past `at` makes the job ready immediately.
$past = $queue->push('x', at: new DateTime('-1 hour'), queue: 'past');
echo $queue->find($past)->state->value, "\n";

foreach ([
    fn () => $queue->push(''), fn () => $queue->push("a\nb"), fn () => $queue->push(str_repeat('x', 256)), fn () => $queue->push('x', queue: 'a,b'),
    fn () => $queue->push('x', queue: ' a'), fn () => $queue->push('x', id: '-x'), fn () => $queue->push('x', priority: 10),
    fn () => $queue->push('x', delay: -1), fn () => $queue->push('x', delay: NAN), fn () => $queue->push('x', delay: 4e8),
    fn () => $queue->push('x', tries: -1), fn () => $queue->push('x', version: 0), fn () => $queue->push('x', backoff: []),
    fn () => $queue->push('x', retry_until: 5), fn () => $queue->push('x', processes: 2), fn () => $queue->push('x', track: 'perhaps'),
    fn () => $queue->push('x', context: ['a' => 1]), fn () => $queue->push('x', context: ['a' => str_repeat('x', 9000)]),
    fn () => $queue->push('x', delay: '5'), fn () => $queue->push(new stdClass), fn () => $queue->push('x', delay: 1, at: new DateTime),
] as $call) {
    echo exception_class($call), "\n";
}
show('backlog', $queue->stats('default')->backlog);
?>
--EXPECTF--
order:17 mail.send mail:{fast} ünï 2 7 delayed abc
%s
tries: 5
timeout: 1.5
backoff: "1,2.5,300"
delayed: true
diedAt: null
lastError: null
history: []
payloadError: null
same key returns the first id: true
same key in another queue is a new job: true
JobQueue\DuplicateJob order:17 duplicate false
ready
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
ValueError
TypeError
TypeError
ValueError
TypeError
ValueError
ValueError
backlog: 0
