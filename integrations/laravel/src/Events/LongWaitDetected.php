<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Events;

/**
 * The oldest ready job of a queue has waited longer than the setting `long_wait`. If the queue stays behind, the event
 * is raised again after five times `long_wait`.
 */
final class LongWaitDetected
{
    public function __construct(
        public readonly string $connection,
        public readonly string $queue,
        public readonly float $seconds,
    ) {}
}
