<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Steps;

use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Cache;

/**
 * Lets a job with steps recover its own WithoutOverlapping locks after its process was killed.
 *
 * The killed process leaves the locks taken, so the job could neither retry its step nor undo the earlier ones. A lock
 * does not say which job holds it, so a cache entry records the owner while handle() runs. If the job finds its own id
 * there at its next start, it releases the lock.
 *
 * @internal
 */
final class OverlapLocks
{
    private const PREFIX = 'jobqueue:lock-owner:';

    /** The database cache ends a lock without an expiry after a day. */
    private const DEFAULT_SECONDS = 86400;

    /** @var array<string, int> how long to record the owner, by lock key. It must not outlast the lock. */
    private array $secondsByLock = [];

    public function __construct(object $command, private readonly string $jobId)
    {
        foreach (ResumedJobPipeline::middlewareOf($command) as $middleware) {
            if ($middleware instanceof WithoutOverlapping) {
                $this->secondsByLock[$middleware->getLockKey($command)] =
                    ($middleware->expiresAfter ?: self::DEFAULT_SECONDS) - 1;
            }
        }
    }

    /** Releases the locks that a killed run of this job has left. Call this before the middleware. */
    public function releaseAbandoned(): void
    {
        foreach (array_keys($this->secondsByLock) as $key) {
            if (Cache::get(self::PREFIX . $key) === $this->jobId) {
                Cache::forget(self::PREFIX . $key);
                Cache::lock($key)->forceRelease();
            }
        }
    }

    /** Calls $handle, with this job recorded as the owner. Call this when the middleware has taken the locks. */
    public function whileHeld(\Closure $handle): mixed
    {
        foreach ($this->secondsByLock as $key => $seconds) {
            Cache::put(self::PREFIX . $key, $this->jobId, $seconds);
        }
        try {
            return $handle();
        } finally {
            foreach (array_keys($this->secondsByLock) as $key) {
                Cache::forget(self::PREFIX . $key);
            }
        }
    }
}
