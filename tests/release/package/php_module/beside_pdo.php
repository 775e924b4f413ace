<?php
// SPDX-License-Identifier: MIT
// Usage: beside_pdo.php DSN PDO_DSN
// Alternates between the module's connection and PDO's, and prints the jobs that then run.
use JobQueue\{Job, Queue, Worker};

$queue = new Queue($argv[1]);
$queue->push('print', ['text' => 'direct']);

$tls = str_starts_with($argv[2], 'mysql:') ? [PDO::MYSQL_ATTR_SSL_CA => getenv('CERTIFICATE')] : [];
$pdo = new PDO($argv[2], 'jobqueue', options: $tls);
$pdo->beginTransaction();
$queue->using($pdo)->push('print', ['text' => 'rolled back']);
$pdo->rollBack();
$pdo->beginTransaction();
$queue->using($pdo)->push('print', ['text' => 'committed']);
$pdo->commit();

$worker = new Worker($queue, processes: 0, output: 'quiet');
$worker->handle('print', function (Job $job, array $payload): void {
    echo "{$payload['text']}\n";
});
exit($worker->run(stopWhenEmpty: true));
