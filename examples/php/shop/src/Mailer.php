<?php

// SPDX-License-Identifier: MIT
// The service that the jobs use to send mail.

declare(strict_types=1);

namespace Shop;

interface Mailer
{
    public function send(string $to, string $text): void;
}
