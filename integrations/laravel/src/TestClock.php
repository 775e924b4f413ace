<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Carbon;
use JobQueue\Internal\QueueInternals;
use JobQueue\Queue as Native;

/**
 * Makes travel() in a test apply to a queue in memory, which has its own clock, so that delayed jobs become due.
 *
 * @internal
 */
final class TestClock
{
    /** The longest delay that the store accepts: ten years. */
    private const MAX_DELAY_SECONDS = 315_619_200;

    /** Laravel's time at the last call of sync(). */
    private ?float $lastLaravelTime = null;

    /** Whether a test had set that time. */
    private bool $hadTestTime = false;

    public function sync(Native $store): void
    {
        $now = (float) Carbon::now()->format('U.u');
        if ((Carbon::hasTestNow() || $this->hadTestTime) && $now > ($this->lastLaravelTime ?? $now)) {
            QueueInternals::advanceTime($store, min($now - $this->lastLaravelTime, self::MAX_DELAY_SECONDS));
        }
        $this->lastLaravelTime = $now;
        $this->hadTestTime = Carbon::hasTestNow();
    }
}
