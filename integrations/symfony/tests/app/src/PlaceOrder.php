<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

/** The message that Books handles with the guide's saga. */
final class PlaceOrder
{
    public function __construct(public readonly array $order) {}
}
