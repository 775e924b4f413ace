<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Attributes;

/** Runs a job, listener, mailable or notification before those of its queue that have a lower priority. */
#[\Attribute(\Attribute::TARGET_CLASS)]
final class Priority
{
    /** @param int $priority 0 (the default of all jobs) to 9 */
    public function __construct(public readonly int $priority) {}
}
