<?php
// SPDX-License-Identifier: MIT
// Shows that the module's SQLite neither ignores nor releases a lock of PDO's SQLite.
use JobQueue\Queue;

(new Queue('sqlite:queue.db'))->push('example');
$pdo = new PDO('sqlite:queue.db');
$pdo->exec('BEGIN IMMEDIATE');
try {
    (new Queue('sqlite:queue.db?read_timeout=0.2'))->push('example');
} catch (JobQueue\QueueException $error) {
    echo "module: {$error->getMessage()}\n";
}

// Closing a file releases all of the process's POSIX locks on it, so the module must have kept the files open.
unset($error);
$write = '(new PDO("sqlite:queue.db", options: [PDO::ATTR_TIMEOUT => 0]))->exec("BEGIN IMMEDIATE");';
echo 'other process: ', trim((string) shell_exec(PHP_BINARY . " -r '$write' 2>&1")), "\n";
