<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Internal\QueueInternals;
use JobQueue\Queue;
use Psr\Cache\CacheItemPoolInterface;
use Symfony\Component\Messenger\EventListener\StopWorkerOnRestartSignalListener;

/**
 * Detects whether someone has asked the workers to restart since this object was created, as after a deployment.
 *
 * @internal
 */
final class RestartRequests
{
    /** When the application was booted, which for a forked child happened in the master. */
    private readonly float $startedAt;

    /** @var array<int> for each of $stores, the first value read of a counter that each restart request raises */
    private array $restartVersions = [];

    /** @param array<Queue> $stores the jobqueue databases that inStores() checks */
    public function __construct(private readonly CacheItemPoolInterface $restartSignal, private readonly array $stores)
    {
        $this->startedAt = microtime(true);
        $this->inStores(); // The first call records the current versions.
    }

    /** Returns whether messenger:stop-workers was run after the application was booted. */
    public function inCache(): bool
    {
        return $this->restartSignal
            ->getItem(StopWorkerOnRestartSignalListener::RESTART_REQUESTED_TIMESTAMP_KEY)
            ->get() > $this->startedAt;
    }

    /** Returns whether one of $stores has had a restart request since this method first read it. */
    public function inStores(): bool
    {
        foreach ($this->stores as $key => $store) {
            $version = QueueInternals::restartVersion($store, StopWorkersListener::WORKER_NAME);
            if ($version < 0) {
                continue; // The store is unavailable.
            }
            $this->restartVersions[$key] ??= $version;
            if ($version > $this->restartVersions[$key]) {
                return true;
            }
        }

        return false;
    }
}
