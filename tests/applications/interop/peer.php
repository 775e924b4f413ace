<?php

/* SPDX-License-Identifier: MIT
 *
 * The PHP side of test_interop.py. Usage: peer.php COMMAND DSN [ARGUMENT]. Prints its result as JSON.
 * "Vectors" are the values in vectors/payload.json that PHP can represent. MAPS is array or object: the
 * PHP type that the handler receives for a map.
 *
 *   push                pushes an "echo" job for each vector and prints their number
 *   echo MAPS           runs the "echo" jobs by pushing each payload as a "reply" job to the queue "replies"
 *   check-echoes        runs the "reply" jobs and lists the vectors that have changed
 *   push-tracked        pushes a tracked "identity" job for each vector and prints the ids by vector name
 *   check-results       reads those ids from standard input and lists the vectors whose result differs
 *   return-values MAPS  runs the "identity" jobs, which report progress and return their value
 *   pool FILE           runs a pool that appends "php NAME ID" to FILE for the jobs "both" and "php.only"
 *   raise               runs the "php.raises" jobs, whose handler throws
 *   dead                prints the newest dead job and its error
 */
use JobQueue\{BigInt, Bytes, Job, Queue, Worker};

class NotRepresentable extends Exception {}

/** Converts a vector's typed JSON to the value to push. */
function toValue(mixed $typed): mixed
{
    if ($typed instanceof stdClass) {
        [$kind, $inner] = [array_key_first((array) $typed), current((array) $typed)];
        return match ($kind) {
            '$int' => (string) (int) $inner === $inner ? (int) $inner : new BigInt($inner),
            '$double' => match ($inner) {
                'NaN' => NAN,
                'Infinity' => INF,
                '-Infinity' => -INF,
                default => unpack('E', hex2bin($inner))[1],
            },
            '$bytes' => new Bytes(base64_decode($inner)),
            '$time' => new DateTimeImmutable(
                str_pad(strstr($inner, '-', true), 4, '0', STR_PAD_LEFT) . strstr($inner, '-'),
            ),
            '$map' => toMap($inner),
        };
    }
    return is_array($typed) ? array_map('toValue', $typed) : $typed;
}

function toMap(array $pairs): mixed
{
    $stringKeys = array_filter($pairs, fn($pair) => !is_string($pair[0])) === [];
    $map = $stringKeys ? new stdClass() : [];
    foreach ($pairs as [$key, $item]) {
        $key = toValue($key);
        if (!$stringKeys && !is_int($key)) {
            throw new NotRepresentable('mixed keys');
        }
        if (is_array($map)) {
            $map[$key] = toValue($item);
        } else {
            $map->{$key} = toValue($item);
        }
    }
    if (is_array($map) && array_is_list($map)) {
        throw new NotRepresentable('would be a list');
    }
    return $map;
}

/** Returns what a handler with maps: "array" receives for a pushed value: objects as arrays, Bytes as strings. */
function asReceived(mixed $value): mixed
{
    return match (true) {
        $value instanceof Bytes => $value->value,
        $value instanceof stdClass => array_map('asReceived', (array) $value),
        is_array($value) => array_map('asReceived', $value),
        default => $value,
    };
}

function identical(mixed $a, mixed $b): bool
{
    if (is_array($a) && is_array($b)) {
        return array_keys($a) === array_keys($b) &&
            array_filter(array_map('identical', $a, $b), fn($ok) => !$ok) === [];
    }
    if (is_float($a) && is_float($b)) {
        return pack('E', $a) === pack('E', $b) || (is_nan($a) && is_nan($b));
    }
    return is_object($a) ? is_object($b) && get_class($a) === get_class($b) && $a == $b : $a === $b;
}

/** @return array<string, mixed> vector name => value */
function vectors(): array
{
    $values = [];
    foreach (json_decode(file_get_contents(__DIR__ . '/vectors/payload.json'))->good as $vector) {
        try {
            $values[$vector->name] = toValue($vector->value);
        } catch (NotRepresentable) {
        }
    }
    return $values;
}

function finish(mixed $result): never
{
    echo json_encode($result, JSON_UNESCAPED_UNICODE | JSON_THROW_ON_ERROR), "\n";
    exit();
}

/** Runs jobs in this process until the queues are empty. */
function drain(Worker $worker, string $queues): void
{
    while ($worker->runNext($queues)) {
    }
}

[, $command, $dsn] = $argv;
$queue = new Queue($dsn);
$worker = new Worker($queue, processes: 0, tries: 1, output: 'quiet');

switch ($command) {
    case 'push':
        foreach (vectors() as $name => $value) {
            $queue->push('echo', ['name' => $name, 'value' => $value], context: ['trace' => "from PHP, $name"]);
        }
        finish(count(vectors()));

    // no break
    case 'echo':
        $worker->handle(
            'echo',
            fn(Job $job, mixed $payload) => $queue->push('reply', $payload, queue: 'replies', context: $job->context),
            maps: $argv[3],
        );
        drain($worker, 'default');
        finish(true);

    // no break
    case 'check-echoes':
        [$expected, $changed, $n] = [vectors(), [], 0];
        $worker->handle('reply', function (Job $job, array $payload) use ($expected, &$changed, &$n): void {
            ['name' => $name, 'value' => $value] = $payload;
            if (!identical($value, asReceived($expected[$name])) || $job->context !== ['trace' => "from PHP, $name"]) {
                $changed[] = $name;
            }
            $n++;
        });
        drain($worker, 'replies');
        finish(['compared' => $n, 'changed' => $changed]);

    // no break
    case 'push-tracked':
        finish(array_map(fn($value) => $queue->push('identity', ['value' => $value], track: true), vectors()));

    // no break
    case 'check-results':
        [$expected, $changed] = [vectors(), []];
        $ids = json_decode(stream_get_contents(STDIN), true);
        foreach ($ids as $name => $id) {
            $info = $queue->find($id);
            if (
                !identical($queue->wait($id, 30), asReceived($expected[$name])) ||
                !identical($info->result, asReceived($expected[$name])) ||
                $info->progress !== ['percent' => 12.5, 'note' => "from Python \u{1F4A5}"] ||
                $info->state !== JobQueue\State::Done
            ) {
                $changed[] = $name;
            }
        }
        finish(['compared' => count($ids), 'changed' => $changed]);

    // no break
    case 'return-values':
        $worker->handle(
            'identity',
            function (Job $job, mixed $payload): mixed {
                $job->progress(87.5, "from PHP \u{1F4A5}");
                return is_array($payload) ? $payload['value'] : $payload->value;
            },
            maps: $argv[3],
        );
        drain($worker, 'default');
        finish(true);

    // no break
    case 'pool':
        $pool = new Worker($queue, processes: 2, output: 'quiet');
        foreach (['both', 'php.only'] as $name) {
            $pool->handle($name, function (Job $job) use ($argv): void {
                usleep(2000);
                file_put_contents($argv[3], "php $job->name $job->id\n", FILE_APPEND | LOCK_EX);
            });
        }
        exit($pool->run());

    case 'raise':
        $worker->handle('php.raises', fn() => throw new DomainException("no such invoice \u{1F4A5}", 7));
        drain($worker, 'default');
        finish(true);

    // no break
    case 'dead':
        $info = $queue->jobs(state: 'dead', limit: 1)[0];
        finish([
            'name' => $info->name,
            'reason' => $info->reason,
            'error' => $info->lastError,
            'outcome' => $info->history[0]['outcome'],
            'worker' => $info->history[0]['worker'],
            'payload' => $info->payload,
        ]);
}
