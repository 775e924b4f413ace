<?php

// SPDX-License-Identifier: MIT
// A job that the worker pushes every morning.

declare(strict_types=1);

namespace Shop;

use JobQueue\AsJob;

#[AsJob('sales.report', cron: '0 6 * * *', timezone: 'Europe/Berlin')]
final class ReportSales
{
    public function handle(\PDO $pdo, Mailer $mailer): void
    {
        $query = $pdo->prepare('SELECT coalesce(sum(cents), 0) FROM orders');
        $query->execute();
        $mailer->send('owner@example.com', "Sales so far: {$query->fetchColumn()} cents");
    }
}
