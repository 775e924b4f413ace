<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

/**
 * Tells the services that are part of every process of the application how this process was started.
 *
 * @internal
 */
final class WorkerMode
{
    /** Whether this is jobqueue:work with --timeout or --drain. */
    public bool $killsChildren = false;
}
