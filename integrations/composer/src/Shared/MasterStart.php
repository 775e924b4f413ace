<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

/**
 * Tells every process of a pool when its master started, so that a child obeys a framework's restart request from
 * before its own start (rule K6).
 *
 * @internal
 */
final class MasterStart
{
    /** Has the master's pid and time. The pid tells its children from a worker that one of their jobs starts. */
    private const VARIABLE = 'JOBQUEUE_MASTER_START';

    /**
     * Returns the Unix time of the master's call. Call this once, before the pool runs. A child that loads the
     * application itself makes the same call, and finds the time in its environment.
     */
    public static function share(): float
    {
        $now = microtime(true);
        if (!function_exists('posix_getppid') || !function_exists('putenv')) {
            return $now;
        }
        [$pid, $time] = explode(' ', (string) getenv(self::VARIABLE)) + ['', ''];
        if ($pid === (string) posix_getppid()) {
            return (float) $time;
        }
        putenv(sprintf('%s=%d %.6F', self::VARIABLE, getmypid(), $now));

        return $now;
    }
}
