<?php
/* SPDX-License-Identifier: MIT
 *
 * Creates the queue and the variables that the PHP samples in the documentation use.
 */
use JobQueue\{Job, Queue, Worker};

require __DIR__ . '/application.php';
$dsn = getenv('JOBQUEUE_DSN');
if (!str_starts_with($dsn, 'sqlite:')) {
    $dsn = create_database($dsn);
    putenv("JOBQUEUE_DSN=$dsn");
}
$queue = new Queue();
$queue->migrate();
$due = new DateTimeImmutable('+30 days');
$container = fn (string $name): ?callable => null;
$handler = function (Job $job, mixed $payload): void {
    echo "{$job->name} runs\n";
};
$doc = ['title' => 'Lamps'];
$id = '8';
$total = 120;
$invoice = ['number' => 7, 'amount' => 120];
