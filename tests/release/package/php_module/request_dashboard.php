<?php
// SPDX-License-Identifier: MIT
// Usage: request_dashboard.php COMMAND...
// Starts a `serve` command, and requests its pages and its API. Unlike ../check-serve, this needs no Python.
$server = proc_open([...array_slice($argv, 1), '--listen=127.0.0.1:0'], [1 => ['pipe', 'w']], $pipes);
try {
    $line = fgets($pipes[1]);
    if (!preg_match('~(127\.0\.0\.1:\d+)/#token=(\w+)~', $line, $found)) {
        throw new RuntimeException("the server printed: $line");
    }
    [, $address, $token] = $found;
    $context = stream_context_create(['http' => ['header' => "Authorization: Bearer $token"]]);
    foreach (['/' => 'app.js', '/app.js' => 'preact', '/api/jobs' => 'jobs'] as $path => $expected) {
        if (!str_contains(file_get_contents("http://$address$path", context: $context), $expected)) {
            throw new RuntimeException("$path does not contain $expected");
        }
    }
} finally {
    proc_terminate($server);
}
exit(proc_close($server));
