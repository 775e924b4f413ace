<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

/** The child job of PlaceOrder. */
final class CheckOrder
{
    public function __construct(public readonly array $order) {}
}
