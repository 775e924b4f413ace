<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

/**
 * Dispatched by jobqueue:work when the oldest message of a transport has waited longer than the pool's option
 * `long_wait`.
 */
final class LongWaitEvent
{
    /** @param float $seconds how long that message has waited */
    public function __construct(public readonly string $transportName, public readonly float $seconds) {}
}
