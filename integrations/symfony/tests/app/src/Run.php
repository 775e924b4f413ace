<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

/** A message that carries the PHP code of its two handlers. */
final class Run
{
    public function __construct(public readonly string $code, public readonly string $second = '') {}
}
