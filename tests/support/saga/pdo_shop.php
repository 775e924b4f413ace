<?php

// SPDX-License-Identifier: MIT
// Usage: pdo_shop.php --dsn=DSN --books=FILE --processes=N [--timeout=SECONDS]
use JobQueue\{Job, JobInfo, Queue, Worker};

require __DIR__ . '/saga.php';

['dsn' => $dsn, 'books' => $books] = $options = getopt('', ['dsn:', 'books:', 'processes:', 'timeout:']);
unset($options['dsn'], $options['books']);
$worker = new Worker(new Queue($dsn), ...array_map(intval(...), $options));

// The rollback is left to the worker.
$book = function (string $row, Closure $fault) use ($worker, $books): void {
    static $pdo;
    $pdo ?? $worker->addConnection($pdo = new PDO("sqlite:$books"));
    $pdo->beginTransaction();
    $pdo->prepare('INSERT INTO entries (text) VALUES (?)')->execute([$row]);
    $fault();
    $pdo->commit();
};

$worker->handle(
    'order.place',
    fn(Job $job, array $order) => (new Saga($job, $book))->placeOrder($job, $order),
    failed: fn(JobInfo $info, ?Throwable $error) => Saga::reportFailure($info->payload, $error),
);
$worker->handle('order.check', fn(Job $job, array $order) => (new Saga($job, $book))->checkOrder($order));
$worker->run();
