<?php
// SPDX-License-Identifier: MIT
// Template for a part of Laravel's config/jobqueue.php. The extension checks its pools and limits.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
function env(string $name, mixed $default = null): mixed { return $default; }

$configuration = (function (): array {
    // SAMPLE
})();
isset($configuration['pools']) && JobQueue\Pools::check($configuration['pools']);
foreach ($configuration['limits'] ?? [] as $limit) {
    (new JobQueue\Queue('memory:'))->limit(...$limit);
}
