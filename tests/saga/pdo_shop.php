<?php

// SPDX-License-Identifier: MIT
// Usage: pdo_shop.php DSN BOOKS (work | undo)
use JobQueue\{Job, Queue, Worker};

require __DIR__ . '/saga.php';

[, $dsn, $books, $command] = $argv;
$worker = new Worker(($queue = new Queue($dsn)), processes: 1);

// The rollback is left to the worker.
$book = function (string $row, Closure $fault) use ($worker, $books): void {
    static $pdo;
    $pdo ?? $worker->addConnection($pdo = new PDO("sqlite:$books"));
    $pdo->beginTransaction();
    $pdo->prepare('INSERT INTO entries (text) VALUES (?)')->execute([$row]);
    $fault();
    $pdo->commit();
};

$worker->handle('order.place', fn(Job $job, array $order) => (new Saga($job, $job, $order, $book))->placeOrder());
$command === 'work' ? $worker->run() : Saga::undoCancelled($queue, 'order.place', $book);
