<?php
// SPDX-License-Identifier: MIT
// Template for a Laravel configuration file, with the two helper functions that it calls.
function env(string $name, mixed $default = null): mixed { return $default; }
function database_path(string $path): string { return "/srv/shop/database/$path"; }

$configuration = (function (): array {
    // SAMPLE
})();
exit(isset($configuration['connections']['jobqueue']['dsn']) ? 0 : 1);
