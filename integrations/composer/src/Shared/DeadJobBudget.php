<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Internal\QueueInternals;
use JobQueue\JobStop;
use JobQueue\JobTimeout;
use JobQueue\Queue;
use Psr\Log\LoggerInterface;

/**
 * Deletes the oldest of a framework's failed jobs before they fill Redis (rule F15).
 *
 * @internal
 */
final class DeadJobBudget
{
    /**
     * @param string $prefix of the names of the framework's jobs
     * @param list<string>|null $queues null for all
     * @param (\Closure(list<string>): list<string>)|null $approve returns those of the ids that may be deleted
     * @param int $keepDead the seconds for which the adapter keeps these jobs; 0 is for ever
     */
    public function __construct(
        private readonly Queue $store,
        private readonly LoggerInterface $logger,
        private readonly string $prefix,
        private readonly ?array $queues = null,
        private readonly ?\Closure $approve = null,
        private readonly int $keepDead = 0,
    ) {}

    /** Call this with the queue of a job that has failed, or with null when a worker starts. */
    public function enforce(?string $failedQueue): void
    {
        try {
            $ids = QueueInternals::findExcessDeadJobs(
                $this->store,
                $failedQueue,
                $this->prefix,
                $this->queues,
                null,
                $this->keepDead,
            );
            if ($ids && $this->approve) {
                $ids = ($this->approve)($ids);
            }
            $count = $ids ? QueueInternals::discardDeadJobs($this->store, $ids) : 0;
        } catch (JobTimeout | JobStop $e) {
            throw $e;
        } catch (\Exception $e) {
            // A worker that starts reports an outage itself.
            if ($failedQueue !== null) {
                $this->logger->warning("Cannot delete old dead jobs: {$e->getMessage()}", ['exception' => $e]);
            }

            return;
        }
        if ($count > 0) {
            $this->logger->warning(
                "Deleted the oldest dead jobs ($count), so that they do not fill Redis. Set keep_dead to keep them.",
            );
        }
    }
}
