<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Transport;

use JobQueue\ActionIncomplete;
use JobQueue\JobInfo;
use JobQueue\Queue;
use JobQueue\QueueException;
use JobQueue\Shared\JobChange;
use JobQueue\State;
use JobQueue\Stats;
use JobQueue\Symfony\Transport;
use Symfony\Component\Messenger\Exception\TransportException;

/**
 * Looks up, lists, requeues and removes the jobs of a transport's queue without reserving them, for commands such as
 * messenger:stats and messenger:failed:retry.
 *
 * @internal
 */
final class StoredJobs
{
    private const PAGE_SIZE = 100;

    public function __construct(private readonly Queue $store, private readonly string $queue) {}

    public function stats(): Stats
    {
        return Transport::translateErrors(fn() => $this->store->stats($this->queue, minutes: 0));
    }

    public function find(mixed $id): ?JobInfo
    {
        try {
            $info = is_string($id) ? Transport::translateErrors(fn() => $this->store->find($id)) : null;
        } catch (\ValueError) {
            return null; // No job can have such an id.
        }

        return $info?->queue === $this->queue ? $info : null;
    }

    /** @return \Generator<int, JobInfo> */
    public function inState(State $state): \Generator
    {
        $after = null;
        // Messenger's interactive commands start a new listing for each message, so the first page is small.
        while (
            $page = Transport::translateErrors(
                fn() => $this->store->jobs($this->queue, $state, $after === null ? 2 : self::PAGE_SIZE, $after),
            )
        ) {
            foreach ($page as $info) {
                yield $info;
                $after = $info->cursor;
            }
        }
    }

    /**
     * Returns whether the job has been cancelled, or false if the store fails. It asks the store, because
     * Job::isCancelled() may be a second out of date.
     */
    public function isCancelled(string $id): bool
    {
        try {
            $info = $this->store->find($id);

            return $info && ($info->cancel || $info->reason === 'cancelled');
        } catch (QueueException) {
            return false;
        }
    }

    /** Whether the job has stored steps or signals. True if the store cannot tell. */
    public function hasSteps(string $id): bool
    {
        try {
            return $this->store->steps($id) !== [];
        } catch (QueueException) {
            return true;
        }
    }

    /**
     * Requeues a dead job. Returns false if another client has requeued or deleted it.
     * @throws ActionIncomplete the store refuses the retry
     */
    public function requeue(string $id): bool
    {
        $retry = fn() => $this->store->retry($id, state: State::Dead);
        try {
            return Transport::translateErrors(static fn() => JobChange::unlessGone($retry));
        } catch (TransportException $e) {
            $cause = $e->getPrevious();

            throw $cause instanceof ActionIncomplete ? $cause : $e;
        }
    }

    public function removeDead(string $id): void
    {
        JobChange::unlessGone(fn() => $this->store->delete($id, state: State::Dead));
    }

    /** Deletes a job that this process has not reserved, or cancels it if a worker has taken it. */
    public function removeWaiting(string $id): void
    {
        $wasDeleted = JobChange::unlessGone(fn() => $this->store->delete($id, state: 'waiting'));
        if (!$wasDeleted && JobChange::unlessGone(fn() => $this->store->cancel($id))) {
            $this->removeDead($id);
        }
    }
}
