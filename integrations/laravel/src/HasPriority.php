<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

/**
 * Lets each dispatch of a job, mailable or notification choose a priority: SendInvoice::dispatch()->withPriority(9).
 */
trait HasPriority
{
    public ?int $queuePriority = null;

    /** @param int $priority 0 to 9; higher runs first */
    public function withPriority(int $priority): static
    {
        $this->queuePriority = $priority;

        return $this;
    }
}
