<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Attributes;

/** Drops a dispatch while the queue has a job of the same class, group, tenant and uniqueId(). */
#[\Attribute(\Attribute::TARGET_CLASS)]
final class Unique
{
    /** @param bool $untilProcessing accept another job once this one has started, rather than when it has finished */
    public function __construct(public readonly bool $untilProcessing = false) {}
}
