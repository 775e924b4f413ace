<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\JobInfo;
use JobQueue\Queue;

/**
 * The jobs that one open transaction has dispatched. It decides which changes must wait for the commit (rule F17).
 *
 * A change uses the store's own connection. That cannot see a job which the commit will store, and would wait for
 * the transaction's locks.
 *
 * @internal
 */
final class UncommittedJobs
{
    /** Only the latest are remembered, so that a large transaction does not run out of memory. */
    private const MAX_JOBS = 10_000;

    /** @var array<array-key, 'plain'|'unique'|'gone'> by id; a job is gone once it is to be cancelled */
    private array $jobs = [];

    public function add(string $id, bool $isUnique): void
    {
        $this->jobs[$id] = $isUnique ? 'unique' : 'plain';
        if (count($this->jobs) > self::MAX_JOBS) {
            unset($this->jobs[array_key_first($this->jobs)]);
        }
    }

    /**
     * Returns the expected result of a change that must wait for the commit, or null if it can be made now.
     *
     * @param bool $sharesDatabase whether the transaction is in the store's database
     * @param bool $isSqlite whether it thus locks the whole store
     * @param (\Closure(JobInfo): bool)|null $hasLock whether the framework keeps a stored job unique
     * @throws \LogicException the change of a unique job would have to wait
     */
    public function resultIfDeferred(
        JobChange $change,
        Queue $store,
        bool $sharesDatabase,
        bool $isSqlite,
        ?\Closure $hasLock = null,
    ): ?bool {
        $kind = $this->jobs[$change->id] ?? null;
        if ($kind === null && $sharesDatabase && $isSqlite) {
            $job = $change->predict($store) ? $store->find($change->id) : null;
            $kind = match (true) {
                $job === null => 'gone',
                $job->unique !== null || ($hasLock && $hasLock($job)) => 'unique',
                default => 'plain',
            };
        } elseif ($kind === null || (!$sharesDatabase && $store->find($change->id))) {
            return null;
        }
        // Its id may turn out to be a duplicate's. And until the commit, it would absorb the job that replaces it.
        if ($kind === 'unique') {
            throw new \LogicException(
                "The unique or debounced job \"$change->id\" cannot be changed in a transaction that has dispatched " .
                    "it, or that locks the store's SQLite file. Change it outside the transaction.",
            );
        }
        if ($change->isCancellation) {
            $this->jobs[$change->id] = 'gone';
        }

        return $kind === 'plain';
    }
}
