<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\Event;
use JobQueue\JobInfo;
use JobQueue\Queue;

/**
 * Remembers the jobs that a test has pushed, for the assertions of InteractsWithJobs. The queue itself cannot answer
 * those, because it deletes a job that has finished.
 *
 * @internal
 */
final class PushLog
{
    /**
     * Every push in order. An entry is the job.pushed event until the job is visible in the store, which may need a
     * commit. snapshotCommittedJobs() then replaces it by a snapshot of the job.
     *
     * @var list<JobInfo|Event>
     */
    private array $pushedJobs = [];

    /** @var list<int> for each of $pushedJobs, the number under which $transactions reports its rollback, or 0 */
    private array $pushLabels = [];

    /** @param MemoryTransactions|null $transactions imitates rollbacks if the queue is in memory */
    public function __construct(private readonly Queue $queue, private readonly ?MemoryTransactions $transactions) {}

    public function record(Event $event): void
    {
        $this->pushedJobs[] = $this->findPushedJob($event);
        $this->pushLabels[] = $this->transactions->label ?? 0;
    }

    /**
     * Saves the newly visible jobs, and returns all pushed jobs that were not rolled back.
     *
     * @return array<JobInfo>
     */
    public function snapshotCommittedJobs(): array
    {
        $this->transactions?->check();
        $this->pushedJobs = array_map(
            fn($job) => $job instanceof Event ? $this->findPushedJob($job) : $job,
            $this->pushedJobs,
        );

        return array_filter(
            $this->pushedJobs,
            fn($job, int $i) => $job instanceof JobInfo &&
                !isset($this->transactions->rolledBack[$this->pushLabels[$i]]),
            ARRAY_FILTER_USE_BOTH,
        );
    }

    /** Returns the job of a job.pushed event, or the event itself if the job is not visible in the store. */
    private function findPushedJob(Event $push): JobInfo|Event
    {
        assert(is_string($push->data['id']));
        // find() misses a member of a flow that waits for other members. If the flow exists, the event's description of
        // that member is used instead.
        $member = $push->data['info'] ?? null;

        return $this->queue->find($push->data['id']) ??
            ($member instanceof JobInfo && $this->queue->findFlow((string) $member->flowId) ? $member : $push);
    }
}
