<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

/** Lets each dispatch of a job, mailable or notification have its own cost: Summarize::dispatch()->withCost(1200). */
trait HasCost
{
    public int|float|null $queueCost = null;

    /**
     * @param int|float $cost how much of its queue's quota each run uses: a whole number from 0 to 10^12. The dispatch
     *     rejects a fraction, which the type int would cut off unnoticed.
     */
    public function withCost(int|float $cost): static
    {
        $this->queueCost = $cost;

        return $this;
    }
}
