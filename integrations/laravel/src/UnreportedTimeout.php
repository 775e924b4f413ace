<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Cache\Repository;
use JobQueue\JobInfo;

/**
 * Detects a timeout that Laravel has not seen. A job that times out inside a blocking call is killed before any PHP
 * code can run, so only its stored history shows the timeout. PoolWorker reports it at the job's next delivery.
 *
 * @internal
 */
final class UnreportedTimeout
{
    /** How long to remember that a timeout was reported. It has to outlast the job's remaining attempts. */
    private const TIMEOUT_MARKER_SECONDS = 30 * 86400;

    /** Whether the job's last attempt was such a timeout. Returns true only once for each. */
    public static function claim(JobInfo $info, Repository $cache): bool
    {
        $previous = last($info->history ?? []);
        // If PHP code had handled the timeout, the attempt would have recorded the class of Laravel's exception.
        $isUnreportedTimeout = ($previous['outcome'] ?? null) === 'timed_out' && $previous['class'] === null;
        if (!$isUnreportedTimeout) {
            return false;
        }

        // If this run is suspended, it adds nothing to the history, and the next delivery finds the same timeout. A
        // marker in the cache prevents a second report. The marker identifies the attempt by its end time, because
        // queue:retry resets the attempt numbers.
        $marker = "jobqueue:timeout:$info->id:{$previous['ended']->format('Uv')}";

        return (bool) $cache->add($marker, true, self::TIMEOUT_MARKER_SECONDS);
    }
}
