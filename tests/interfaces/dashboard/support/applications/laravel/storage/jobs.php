<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use JobQueue\Laravel\HasSteps;

final class SendInvoice implements ShouldQueue
{
    use Queueable;

    public function __construct(public int $customer) {}

    public function handle(): void
    {
        file_put_contents(base_path('ledger'), "invoice $this->customer\n", FILE_APPEND);
        if (!file_exists(base_path('../repaired'))) {
            throw new RuntimeException('the mail server is down');
        }
    }
}

final class ShipOrder implements ShouldQueue
{
    use HasSteps;
    use Queueable;

    public function __construct(public int $customer) {}

    public function handle(): void
    {
        $approver = $this->waitFor('approved');
        file_put_contents(base_path('ledger'), "approved by $approver\n", FILE_APPEND);
    }
}
