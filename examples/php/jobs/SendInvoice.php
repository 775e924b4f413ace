<?php

/* SPDX-License-Identifier: MIT
 *
 * A job class. Pushing an instance stores its constructor parameters as the payload. The worker calls handle().
 */

namespace Shop;

use JobQueue\AsJob;
use JobQueue\Job;

enum Channel: string
{
    case Mail = 'mail';
    case Letter = 'letter';
}

#[AsJob('invoice.send', queue: 'mail', tries: 5, timeout: 30, backoff: [10, 60, 300], unique: 'invoice')]
final class SendInvoice
{
    public function __construct(
        private int $invoice,
        private \DateTimeImmutable $due,
        private Channel $channel = Channel::Mail,
    ) {}

    public function handle(Job $job): void
    {
        $due = $this->due->format('Y-m-d');
        echo "invoice $this->invoice, due $due, by {$this->channel->value} (attempt $job->attempt)\n";
    }
}
