<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use JobQueue\Symfony\JobOptions;

/** Like Run, with options in an attribute. */
#[JobOptions(priority: 2, group: 'shop:{shop}', unique: '{shop}', tags: ['shop:{shop}'])]
final class Sync
{
    public function __construct(private mixed $shop, public readonly string $code = '') {}

    public function moveToNextShop(): void
    {
        $this->shop++;
    }
}
