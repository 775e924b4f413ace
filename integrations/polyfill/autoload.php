<?php

// SPDX-License-Identifier: MIT
// Declares the types of the extension in a PHP that lacks it, when the first one is needed. tools/generate/polyfill.php
// fills in their names as the arguments at the end of this file.
//
// The types get a Composer ClassLoader of their own, because the simpler ways have drawbacks:
// - With a class map in composer.json, a script that preloads that map would redeclare the types of the extension.
// - With a plain autoload function, PHPStan would prefer these declarations to the documented stubs.

(static function (string ...$types): void {
    if (interface_exists('JobQueue\ExceptionInterface', autoload: false)) {
        return;
    }
    if (class_exists(Composer\Autoload\ClassLoader::class)) {
        $loader = new Composer\Autoload\ClassLoader();
        $loader->addClassMap(array_fill_keys($types, __DIR__ . '/polyfill-types.php'));
        $loader->register();
    } else {
        require __DIR__ . '/polyfill-types.php';
    }
})(TYPES);
