<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Attributes;

/**
 * Delays a job, and replaces it if another one of the same class, group, tenant and uniqueId() is dispatched meanwhile.
 * Without a uniqueId(), the two must have equal properties.
 */
#[\Attribute(\Attribute::TARGET_CLASS)]
final class Debounce
{
    /**
     * @param int|float $seconds the delay after the latest dispatch
     * @param int|float $maxWait the longest delay after the first dispatch; 0 is unlimited
     */
    public function __construct(public readonly int|float $seconds, public readonly int|float $maxWait = 0) {}
}
