<?php

// SPDX-License-Identifier: MIT
// Writes mail to the log, so that the example needs no mail server.

declare(strict_types=1);

namespace Shop;

use Psr\Log\LoggerInterface;

final class LogMailer implements Mailer
{
    public function __construct(private LoggerInterface $logger) {}

    public function send(string $to, string $text): void
    {
        $this->logger->info("Mail to $to: $text");
    }
}
