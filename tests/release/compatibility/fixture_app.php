<?php

/* SPDX-License-Identifier: MIT
 *
 * The PHP side of fixture_app.py. Usage: fixture_app.php fill|drain DSN. Prints what its handlers do.
 */
use JobQueue\{BigInt, Bytes, Job, Queue, StepFailed, Worker};
use JobQueue\Internal\QueueInternals;

function describe(mixed $value): string
{
    if (is_array($value)) {
        $items = array_map(fn($key) => describe($key) . ' => ' . describe($value[$key]), array_keys($value));
        return '[' . implode(', ', array_is_list($value) ? array_map('describe', $value) : $items) . ']';
    }
    return match (true) {
        $value instanceof DateTimeInterface => $value->format('Y-m-d H:i:s.u P'),
        $value instanceof BigInt => "BigInt($value)",
        is_string($value) => json_encode($value, JSON_UNESCAPED_UNICODE) ?: 'bytes ' . bin2hex($value),
        default => var_export($value, true),
    };
}

/** As the adapters dispatch inside a transaction (rule B15). Until its release, it is an ordinary delayed job. */
function pushWithHold(Queue $queue): void
{
    $holdSeconds = QueueInternals::canHold($queue) ? 300 : 0;
    $queue->push('note', 'released from its hold', id: 'held', delay: $holdSeconds);
    if ($holdSeconds > 0) {
        QueueInternals::releaseHolds($queue, 'default', ['held', $holdSeconds * 1000, 0, 0]);
    }
}

[, $command, $dsn] = $argv;
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 0, output: 'quiet');
$worker->handle('values', function (Job $job, array $payload): void {
    foreach ($payload as $key => $value) {
        echo "PHP reads $job->id: $key = ", describe($value), "\n";
    }
});
$worker->handle('invoice', function (Job $job): void {
    $number = $job->step('number', function (): array {
        echo "step of invoice: number\n";
        return ['number' => 42];
    });
    try {
        $job->step('mail', fn() => throw new RuntimeException("busy in delivery $job->deliveries"), tries: 1);
    } catch (StepFailed $e) {
        $job->sleep('pause', 3600);
        echo 'invoice ', describe($number), ": {$e->getMessage()}\n";
    }
});

if ($command === 'fill') {
    $queue->push('invoice', id: 'invoice', queue: 'php');
}
$status = $worker->run('php', stopWhenEmpty: true);
if ($command === 'fill') {
    $values = [
        'nil' => null,
        'booleans' => [true, false],
        'integers' => [0, -1, 128, 65536, PHP_INT_MIN, PHP_INT_MAX, new BigInt('18446744073709551615')],
        'doubles' => [1.0, -0.0, 0.1, INF, NAN],
        'strings' => ['', 'é 💥', "'\"\\\0\r\n"],
        'bytes' => ["\xff\x00\x80", new Bytes('text')],
        'empty' => [[], new stdClass()],
        'map' => [7 => 'integer key', 'nested' => ['list' => [1, [2]]]],
        'timestamp' => new DateTimeImmutable('2001-02-03T04:05:06.789012Z'),
    ];
    $queue->push('values', $values, id: 'php-values', queue: 'php');
    $queue->push('values', $values, id: 'php-values-for-python', queue: 'python');
    pushWithHold($queue);
}
exit($status);
