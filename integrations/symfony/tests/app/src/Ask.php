<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use JobQueue\Symfony\JobOptions;

/** Like Run, with a cost in a property. */
#[JobOptions(cost: '{tokens}')]
final class Ask
{
    public function __construct(public mixed $tokens, public readonly string $code = '') {}
}
