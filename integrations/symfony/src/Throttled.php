<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

/** A handler throws this to pause its message's group, or else its class. The message waits without using a retry. */
final class Throttled extends \RuntimeException
{
    public function __construct(public readonly int|float $seconds, ?\Throwable $previous = null)
    {
        parent::__construct("The message was throttled for $seconds seconds.", 0, $previous);
    }
}
