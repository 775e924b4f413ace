<?php

/* SPDX-License-Identifier: MIT
 *
 * The PHP side of test_derived_options.py. For each case, it pushes a job object and prints, as JSON, the job's unique
 * key, group and tags, or the push's error.
 */
use JobQueue\{AsJob, BigInt, Bytes, Queue, Secret};

enum Color: string
{
    case Red = 'red';
}

final readonly class Point
{
    public function __construct(public int $y, public int $x) {}
}

#[AsJob('any', debounce: 60, tags: ['all', 'value:{value}'])]
final readonly class Any
{
    public function __construct(public mixed $value) {}
}

#[AsJob('named', unique: 'value', group: 'value')]
final readonly class Named
{
    public function __construct(public mixed $value) {}
}

#[AsJob('typed', debounce: 60, tags: ['{id}/{color}'])]
final readonly class Typed
{
    public function __construct(
        public string $id,
        public float $ratio = 1,
        public Color $color = Color::Red,
        public ?array $filter = [],
        public ?Point $point = null,
    ) {}
}

#[AsJob('hidden', unique: 'email', group: 'api_key', tags: ['{email}', 'key:{api_key}', 'max:{max_tokens}'])]
final readonly class Hidden
{
    public function __construct(
        #[SensitiveParameter] public string $email,
        public string $api_key,
        public int $max_tokens,
    ) {}
}

Secret::useKeys(base64_encode(str_repeat('k', 32)));
$uuid = '0192f0c1-7b3a-7c00-8000-00000000002a';
$values = [
    'null' => null,
    'true' => true,
    'false' => false,
    'zero' => 0,
    'one' => 1,
    'negative' => PHP_INT_MIN,
    'large' => new BigInt('18446744073709551615'),
    'float' => 1.0,
    'fraction' => 0.1 + 0.2,
    'tiny float' => 1e-7,
    'negative zero' => -0.0,
    'infinity' => INF,
    'nan' => NAN,
    'empty text' => '',
    'digit' => '1',
    'word true' => 'true',
    'non-ASCII' => 'Zoë 東京',
    'decomposed' => "Zoe\u{308} 東京",
    'braces' => '{value}',
    'long' => str_repeat('x', 5000) . 'a',
    'long, other end' => str_repeat('x', 5000) . 'b',
    'bytes' => "\xff\xfe",
    'ASCII bytes' => new Bytes('1'),
    'time' => new DateTimeImmutable('2026-11-30 09:00:00.5 UTC'),
    'time in a zone' => new DateTimeImmutable('2026-11-30 10:00:00.5 Europe/Berlin'),
    'time with an offset' => new DateTimeImmutable('2026-11-30 10:00:00.5 +01:00'),
    'enum' => Color::Red,
    'empty list' => [],
    'empty map' => new stdClass(),
    'list' => [1, 2],
    'reversed list' => [2, 1],
    'nested list' => [[1], 2],
    'list in a list' => [[1, 2]],
    'map' => ['b' => 2, 'a' => 1],
    'swapped values' => ['b' => 1, 'a' => 2],
    'nested maps' => [['bb' => ['y' => 1, 'x' => 2], 'é' => 3, 'c' => 4]],
    'integer keys' => [300 => 'c', -1 => 'a', 'x' => 'd', 7 => 'b'],
    'digit keys' => (object) ['300' => 'c', '-1' => 'a', 'x' => 'd', '7' => 'b'],
];

$queue = new Queue('memory:');
$derive = function (object $job, mixed ...$options) use ($queue): array|string {
    try {
        $info = $queue->find($queue->push($job, ...$options));
    } catch (ValueError $error) {
        return preg_replace('/^#\[AsJob\] of class \S+: /', '', $error->getMessage());
    }

    return [$info->unique, $info->group, $info->options['tags'] ?? []];
};
echo json_encode([
    'any' => array_map(fn($value) => $derive(new Any($value), queue: uniqid()), $values),
    'named' => array_map(fn($value) => $derive(new Named($value), queue: uniqid()), $values),
    'defaults' => $derive(new Typed($uuid)),
    'typed' => $derive(new Typed($uuid, 2, filter: ['b' => [], 'a' => null], point: new Point(y: 2, x: 1))),
    'hidden' => $derive(new Hidden('ada@example.com', 'sk_live_123', 500)),
    'hidden by the push' => $derive(new Named('ada@example.com'), sensitive: ['value']),
    'secret' => [$derive(new Any([Secret::of('a')])), $derive(new Named(Secret::of('a')))],
]);
