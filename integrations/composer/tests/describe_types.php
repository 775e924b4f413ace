<?php

// SPDX-License-Identifier: MIT
// usage: describe_types.php CIPHERTEXT
// Prints the public members of the extension's types and some values, which must be the same without the extension.

declare(strict_types=1);

namespace JobQueue;

require __DIR__ . '/autoload.php';

preg_match_all(
    '/^(?:final )?(?:class|interface|enum) (\w+)/m',
    file_get_contents(__DIR__ . '/../stubs/jobqueue.php'),
    $m,
);
$lines = [];
foreach ($m[1] as $name) {
    $namespace = class_exists("JobQueue\\Internal\\$name") ? 'JobQueue\Internal' : 'JobQueue';
    $class = new \ReflectionClass("$namespace\\$name");
    $lines[] = "$name " . json_encode([$class->isFinal() || $class->isEnum(), get_parent_class($class->name)]);
    foreach ($class->getInterfaceNames() as $interface) {
        $lines[] = "$name implements $interface";
    }
    foreach ($class->getAttributes(\Attribute::class) as $attribute) {
        $lines[] = "$name targets {$attribute->newInstance()->flags}";
    }
    foreach ($class->getProperties(\ReflectionProperty::IS_PUBLIC) as $property) {
        $lines[] = "$name::$property->name {$property->getType()}";
    }
    foreach ($class->getMethods(\ReflectionMethod::IS_PUBLIC) as $method) {
        if ($name === 'JobInfo' && in_array($method->name, ['__get', '__isset'], true)) {
            continue; // They skip a test that reads what only the extension knows.
        }
        $parameters = array_map(
            fn($p) => [$p->name, (string) $p->getType(), $p->isOptional()],
            $method->getParameters(),
        );
        $lines[] = "$name::$method->name " . json_encode($parameters) . $method->getReturnType();
    }
}
sort($lines);
echo str_replace('Traversable|array', 'iterable', implode("\n", $lines)), "\n";

$step = new Step('import', 1);
$step->checkpoint(2);
$failure = new StepFailed('charge', new \DomainException('declined', 402));
echo json_encode(
    [
        new AsJob('invoice.send', tries: 2),
        new ArrayOf(\DateTimeImmutable::class),
        new RetryAfter(new \DateInterval('PT2M')),
        (new UncommittedTransaction('default'))->getMessage(),
        [$failure->step, $failure->errorClass, $failure->getMessage(), $failure->getCode(), $failure->location],
        [(string) new BigInt(7), (string) new Bytes('b'), $step->cursor, State::cases()],
        [(new Secret($argv[1]))->reveal(), serialize(new Secret($argv[1]))],
    ],
    JSON_PRETTY_PRINT,
);
