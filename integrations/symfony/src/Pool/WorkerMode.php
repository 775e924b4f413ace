<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

/**
 * Tells services that also run outside workers, such as DisconnectCheck, how this process was started.
 *
 * @internal
 */
final class WorkerMode
{
    /** Whether this is jobqueue:work with --timeout or --drain, which kill a child process that takes too long. */
    public bool $killsChildren = false;
}
