<?php
// SPDX-License-Identifier: MIT
// Template for a Laravel configuration file, with the two helper functions that it calls.
// tests/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
function env(string $name, mixed $default = null): mixed { return $default; }
function database_path(string $path): string { return "/srv/shop/database/$path"; }

$configuration = (function (): array {
    // SAMPLE
})();
exit(isset($configuration['connections']['jobqueue']['dsn']) ? 0 : 1);
