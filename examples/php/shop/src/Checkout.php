<?php

// SPDX-License-Identifier: MIT
// Stores an order and pushes its job in one transaction.

declare(strict_types=1);

namespace Shop;

use JobQueue\QueueInterface;

final class Checkout
{
    public function __construct(private \PDO $pdo, private QueueInterface $queue) {}

    public function place(string $email, int $cents): int
    {
        $this->pdo->beginTransaction();
        try {
            $this->pdo->prepare('INSERT INTO orders (email, cents) VALUES (?, ?)')->execute([$email, $cents]);
            $order = (int) $this->pdo->lastInsertId();
            $this->queue->using($this->pdo)->push(new SendInvoice($order));
            $this->pdo->commit();
        } catch (\Throwable $error) {
            $this->pdo->rollBack();
            throw $error;
        }

        return $order;
    }
}
