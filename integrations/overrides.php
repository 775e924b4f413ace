<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// usage: php overrides.php APPLICATION SOURCE_DIRECTORY
// Loads every class of an adapter. Prints the methods that would become a fatal error, or lose an argument, if the
// method of another package that they override or implement gained an optional parameter.
// To be safe, such a method must end in `...$arguments` and pass them to its parent. The tests of the Laravel and
// Symfony adapters run this script. APPLICATION is a directory in which Composer has installed the framework.

[, $application, $directory] = $argv;
require "$application/vendor/autoload.php";

/** Returns whether the method overrides or implements one of another Composer package. */
function overridesPackage(ReflectionMethod $method): bool
{
    foreach (class_parents($method->class) + class_implements($method->class) as $base) {
        $inherited = method_exists($base, $method->name) ? new ReflectionMethod($base, $method->name) : null;
        if ($inherited?->isUserDefined() && !$inherited->isPrivate() && !str_starts_with($base, 'JobQueue\\')) {
            return true;
        }
    }

    return false;
}

/** Returns why the method is unsafe, or null if it is safe. */
function findProblem(ReflectionMethod $method): ?string
{
    if (!$method->isVariadic()) {
        return 'does not end in ...$arguments';
    }
    $start = $method->getStartLine() - 1;
    $code = implode(array_slice(file($method->getFileName()), $start, $method->getEndLine() - $start));
    // Captures the argument list of each call of the parent method. (?1) matches nested parentheses.
    preg_match_all("/parent::$method->name(\((?:[^()]|(?1))*\))/", $code, $calls);
    foreach ($calls[1] as $arguments) {
        if (!str_contains($arguments, '...$arguments')) {
            return 'does not pass ...$arguments to its parent';
        }
    }

    return null;
}

$files = new RecursiveDirectoryIterator(realpath($directory), FilesystemIterator::SKIP_DOTS);
$paths = array_keys(iterator_to_array(new RecursiveIteratorIterator($files)));
$paths = [...preg_grep('/\.php$/', $paths), ...glob(__DIR__ . '/composer/src/Shared/*.php')];
foreach ($paths as $path) {
    require_once $path;
    if (preg_match('/new class\b[^{]*\b(extends|implements)\b/', file_get_contents($path))) {
        echo "$path has an anonymous subclass, which cannot be checked\n";
    }
}
foreach (get_declared_classes() as $class) {
    foreach ((new ReflectionClass($class))->getMethods() as $method) {
        $isOurs = $method->class === $class && in_array($method->getFileName(), $paths, true);
        if ($isOurs && !$method->isConstructor() && overridesPackage($method) && ($problem = findProblem($method))) {
            echo "$class::$method->name() $problem\n";
        }
    }
}
