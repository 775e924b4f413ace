<?php
/* SPDX-License-Identifier: MIT
 *
 * Usage: compare.php STUB
 * Exits with 1 if the stub and the loaded extension declare different classes, methods, properties or parameters. The stub is
 * loaded into another namespace, so that both sets of classes can be reflected.
 */
$code = preg_replace('/^namespace JobQueue\b/m', 'namespace JobQueueStub', file_get_contents($argv[1]));
$code = preg_replace_callback('/^(    (?:[a-z]+ )*function .*\)(?:: (?!void|static)[^ ]+)?) \{\}$/m', fn ($m) => "$m[1] { throw new \\Error; }", $code);
eval(substr($code, strlen('<?php')));

/** @return list<string> one signature per property and method */
function members(ReflectionClass $class): array
{
    $members = [];
    foreach ($class->getProperties() as $property) {
        if ($property->getDeclaringClass()->getName() === $class->getName())
            $members[] = "property {$property->name}: {$property->getType()}";
    }
    foreach ($class->getMethods() as $method) {
        if ($method->getDeclaringClass()->getName() !== $class->getName())
            continue;
        $parameters = array_map(fn ($p) => "$p->name: {$p->getType()}" . ($p->isOptional() ? '?' : ''), array_filter($method->getParameters(), fn ($p) => !$p->isVariadic() || $p->name !== 'options'));
        $members[] = "method $method->name(" . implode(', ', $parameters) . "): {$method->getReturnType()}";
    }
    return str_replace(['iterable', 'JobQueueStub\\'], ['Traversable|array', 'JobQueue\\'], $members);
}

$differences = 0;
$stubClasses = array_filter(get_declared_classes(), fn ($name) => str_starts_with($name, 'JobQueueStub\\'));
foreach ((new ReflectionExtension('jobqueue'))->getClasses() as $name => $class) {
    $stub = str_replace('JobQueue\\', 'JobQueueStub\\', $name);
    if (!class_exists($stub) && !interface_exists($stub)) {
        echo "$name is not in the stub\n";
        $differences++;
        continue;
    }
    $stubClasses = array_diff($stubClasses, [$stub]);
    $stubMembers = members(new ReflectionClass($stub));
    foreach (members($class) as $member) {
        /* The stub lists each option as a further parameter, so compare only the prefix. */
        $found = preg_grep('/^' . preg_quote(preg_replace('/\): [^)]*$/', '', $member), '/') . '[,)]?/', $stubMembers);
        if (!$found) {
            echo "$name: the extension has\n    $member\nand the stub\n    ", implode("\n    ", preg_grep('/^' . preg_quote(strtok($member, ':('), '/') . '\b/', $stubMembers)), "\n";
            $differences++;
        }
    }
}
foreach ($stubClasses as $name) {
    echo "$name is only in the stub\n";
    $differences++;
}
exit($differences > 0 ? 1 : 0);
