<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

final class SendInvoice
{
    public function __construct(public readonly int $customer) {}
}
