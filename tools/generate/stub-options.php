<?php

/* SPDX-License-Identifier: MIT
 *
 * Part of tools/generate/arginfo. Expands `mixed ...$options` in the class stubs into one parameter per option, so that
 * IDEs can complete the names and PHPStan and Psalm can reject unknown ones. Names, types and descriptions come from
 * doc/reference/configuration.md, which tools/generate/docs generates from the library's option table.
 */

/* Not in the option table, because a guard (a condition that the store checks with a push) is not a scalar. */
const GUARD = [
    'array|string|null',
    'array{0: string, 1?: list<int|float|string|bool|null>}|string|null',
    'a Lua script, or [script, [parameter, ...]]: the job is stored only if it is true (Redis only)',
];
/* method => [section of configuration.md, parameters that are not library options, options that do not apply] */
const METHODS = [
    'Worker::__construct' => ['Worker', []],
    'Worker::run' => ['Worker', []],
    'Worker::handle' => [
        'Handler',
        [
            'failed' => [
                '?callable',
                '?callable',
                'the failure hook, called with (JobInfo, ?\Throwable) when a job of this handler becomes dead',
            ],
        ],
    ],
    'Queue::schedule' => [
        'Schedule',
        ['context' => ['array', 'array<string, string>', 'string metadata stored with each job', '[]']],
    ],
    'Queue::push' => ['Push', ['guard' => GUARD]],
    'Job::call' => [
        'Push',
        ['context' => ['array', 'array<string, string>', 'string metadata stored with the child job', '[]']],
        ['id', 'unique', 'uniqueScope', 'onDuplicate', 'maxWait', 'idempotent', 'idempotentFor'],
    ],
    'Queue::limit' => ['Limit', []],
    'Worker::limit' => ['Limit', []],
    'QueueInternals::declareLimit' => ['Limit', []],
];
/* Options that accept additional types in PHP. */
const WIDER = [
    'tags' => ['array|string|null', 'list<string>|string|null'],
    'sensitive' => ['array|string|null', 'list<string>|string|null'],
    'output' => ['mixed', 'string|resource|(callable(string): mixed)|null'],
];
/* type in the table => [PHP type, static analysis type] */
const KINDS = [
    'string' => ['?string', '?string'],
    'keyword' => ['?string', '?string'],
    'bytes' => ['?int', '?int'],
    'megabytes' => ['?int', '?int'],
    'integer' => ['?int', '?int'],
    'number' => ['int|float|null', 'int|float|null'],
    'seconds' => ['\DateInterval|int|float|null', '\DateInterval|int|float|null'],
    'boolean' => ['?bool', '?bool'],
    'backoff' => [
        '\DateInterval|int|float|array|string|null',
        '\DateInterval|int|float|non-empty-list<\DateInterval|int|float>|string|null',
    ],
    'names' => ['array|string|null', 'non-empty-list<string>|string|null'],
    'weights' => ['array|string|null', 'non-empty-list<int>|string|null'],
    'time' => ['?\DateTimeInterface', '?\DateTimeInterface'],
    'deadline' => [
        '\DateTimeInterface|\DateInterval|int|float|string|null',
        '\DateTimeInterface|\DateInterval|int|float|string|null',
    ],
];

function fail(string $message): never
{
    fwrite(STDERR, "stub-options: $message\n");
    exit(1);
}

function camel(string $name): string
{
    return lcfirst(str_replace('_', '', ucwords($name, '_')));
}

/** @return array<string, array{string, string, string}> name => [PHP type, static analysis type, description] */
function options(string $file, string $section): array
{
    $table = preg_match("/^## $section\\n(.*?)(?=^## |\\z)/ms", file_get_contents($file), $m)
        ? $m[1]
        : fail("$file has no section $section");
    if (
        !preg_match_all('/^\| `(\w+)` \| ([^|]*?) +\| (.*?) +\| (.*?) ?\| (.*?) +\|$/m', $table, $rows, PREG_SET_ORDER)
    ) {
        fail("$section has no options");
    }
    $options = [];
    foreach ($rows as [, $name, $kind, $allowed, $default, $description]) {
        [$type, $analysed] = KINDS[$kind] ?? fail("the option $name has the unknown type $kind; add it to KINDS");
        if (str_starts_with($description, 'Python:')) {
            continue;
        }
        [$type, $analysed] = WIDER[$name] ?? [$type, $analysed];
        if ($kind === 'keyword' && preg_match('/^\w+(, \w+)*( or \w+)$/', $allowed)) {
            $analysed = "'" . implode("'|'", preg_split('/, | or /', $allowed)) . "'|null";
        } elseif ($kind === 'integer' && str_starts_with($allowed, 'auto')) {
            [$type, $analysed] = ['int|string|null', "int|'auto'|null"];
        } elseif ($kind === 'boolean' && str_starts_with($allowed, 'auto')) {
            [$type, $analysed] = ['bool|string|null', "bool|'auto'|null"];
        }
        $options[camel($name)] = [
            $type,
            $analysed,
            str_replace('\|', '|', $description) . ($default === '' ? '' : " (default $default)"),
        ];
    }
    return $options;
}

/* Replaces $options with one parameter per option, in a method's comment and signature. */
function expand(string $class, string $comment, string $signature, string $file): string
{
    preg_match('/function (\w+)\(/', $signature, $m);
    [$section, $extra, $omitted] = (METHODS["$class::$m[1]"] ??
        fail("$class::$m[1] takes options but is not listed in METHODS")) + [2 => []];
    $tags = $parameters = '';
    foreach (options($file, $section) + $extra as $name => $option) {
        if (in_array($name, $omitted, true) || preg_match("/\\$$name\\b/", $signature)) {
            continue;
        }
        [$type, $analysed, $description] = $option;
        $tags .=
            "     * @param $type \$$name $description\n" .
            ($analysed === $type ? '' : "     * @phpstan-param $analysed \$$name\n");
        $parameters .= ", $type \$$name = " . ($option[3] ?? 'null');
    }
    /* The description of $options may span several lines. */
    $comment = preg_replace_callback(
        '/^     \* @param mixed \$options .*\n(?:     \*     .*\n)*/m',
        fn() => $tags,
        $comment,
        1,
        $count,
    );
    if ($count !== 1) {
        fail("the comment of $class::$m[1] does not describe \$options");
    }
    return $comment . str_replace(', mixed ...$options', $parameters, $signature);
}

/* The options that a pushMany item accepts after its name and payload. */
function item(string $file): string
{
    $shape = 'array{0: string, 1?: mixed';
    foreach (options($file, 'Push') as $name => [, $analysed]) {
        $shape .= ", $name?: $analysed";
    }
    return $shape . ', context?: array<string, string>, guard?: ' . GUARD[1] . '}';
}

$file = $argv[1] ?? fail('usage: stub-options.php CONFIGURATION.md <STUBS');
$class = '';
$comment = '';
$queueComments = [];
while (($line = fgets(STDIN)) !== false) {
    if (preg_match('/^(?:final )?(?:class|interface) (\w+)/', $line, $m)) {
        $class = $m[1] === 'QueueInterface' ? 'Queue' : $m[1];
        /* The extension declares this attribute in C. */
        echo $class === 'AsJob' ? "#[\Attribute(\Attribute::TARGET_CLASS)]\n" : '';
    }
    if (str_starts_with($line, '    /**') || ($comment !== '' && str_starts_with($line, '     *'))) {
        $comment .= $line;
        continue;
    }
    /* The methods of QueueInterface, which comes later, repeat the comments of Queue. */
    if ($class === 'Queue' && preg_match('/ function (\w+)\(/', $line, $m)) {
        $comment = $queueComments[$m[1]] ??= $comment;
    }
    $line = str_contains($line, 'mixed ...$options') ? expand($class, $comment, $line, $file) : $comment . $line;
    echo str_replace('array{PUSH}', item($file), $line);
    $comment = '';
}
