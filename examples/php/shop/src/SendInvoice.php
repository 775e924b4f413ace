<?php

// SPDX-License-Identifier: MIT
// A job with retries and a failure hook.

declare(strict_types=1);

namespace Shop;

use JobQueue\AsJob;
use Psr\Log\LoggerInterface;

#[AsJob('invoice.send', tries: 2, backoff: 60)]
final class SendInvoice
{
    public function __construct(private int $order) {}

    public function handle(\PDO $pdo, Mailer $mailer): void
    {
        $query = $pdo->prepare('SELECT email, cents FROM orders WHERE id = ?');
        $query->execute([$this->order]);
        [[$email, $cents]] = $query->fetchAll();
        $mailer->send($email, "Invoice $this->order: $cents cents");
    }

    public function failed(LoggerInterface $logger): void
    {
        $logger->alert("Send invoice $this->order by post");
    }
}
