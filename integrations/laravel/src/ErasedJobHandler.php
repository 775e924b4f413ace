<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\BatchRepository;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Queue\CallQueuedHandler;
use JobQueue\JobInfo;
use JobQueue\State;

/**
 * Cleans up after a job that `jobqueue forget` has deleted to erase a person's data (see Eraser).
 *
 * Laravel never sees the end of such a job, so its batch would wait for it and its ShouldBeUnique lock would stay. This
 * class updates both, but runs no callback. It extends Laravel's handler for that class's protected methods.
 *
 * @internal
 */
final class ErasedJobHandler extends CallQueuedHandler
{
    /** @throws \RuntimeException with a message that says what remains */
    public function cleanUp(JobInfo $job): void
    {
        $envelope = Payload::envelopeOf($job) ?? '{}';
        $fields = json_decode($envelope, true);
        // Only a job object can have a batch or a lock. If Laravel has failed the job, it has dealt with both already.
        if (
            !isset($fields['data']['commandName']) ||
            ($job->state === State::Dead && DeadJob::wasFailedByLaravel($job))
        ) {
            return;
        }
        try {
            $batchId = JobOptions::batchIdOf($envelope);
            $hasDueCallbacks = $batchId !== null && $this->updateBatch($batchId, $fields);
            $this->releaseUniqueLock($fields);
        } catch (\Throwable $e) {
            throw new \RuntimeException(
                "a deleted job \"$job->name\" may still hold its unique lock or count in its batch: {$e->getMessage()}",
            );
        }
        if ($hasDueCallbacks) {
            throw new \RuntimeException(
                "the last job of batch \"$batchId\" was deleted, and its callbacks have not run; " .
                    'add a job to the batch to run them, or delete the batch',
            );
        }
    }

    /** Counts the job as finished in its batch. Returns whether then() or finally() should now have run. */
    private function updateBatch(string $batchId, array $fields): bool
    {
        $batches = $this->container->make(BatchRepository::class);
        $batch = $batches->find($batchId);
        if (!$batch) {
            return false;
        }
        $counts = $batches->decrementPendingJobs($batchId, $fields['uuid']);
        // The batch also waits for the rest of the job's chain.
        foreach (self::propertiesOfJob($fields)['chained'] ?? [] as $member) {
            if ((SerializedJob::propertiesOf($member)['batchId'] ?? null) === $batchId) {
                $counts = $batches->decrementPendingJobs($batchId, $fields['uuid']);
            }
        }
        if ($counts->pendingJobs === 0) {
            $batches->markAsFinished($batchId);
        }

        return ($counts->pendingJobs === 0 && $batch->hasThenCallbacks()) ||
            ($counts->allJobsHaveRanExactlyOnce() && $batch->hasFinallyCallbacks());
    }

    private function releaseUniqueLock(array $fields): void
    {
        $class = $fields['data']['commandName'];
        $isListener = $class === CallQueuedListener::class;
        if (!is_subclass_of($isListener ? self::propertiesOfJob($fields)['class'] : $class, ShouldBeUnique::class)) {
            return;
        }
        try {
            $this->ensureUniqueJobLockIsReleased($this->getCommand($fields['data']));
        } catch (ModelNotFoundException $e) {
            // The job cannot be unserialized, because the person's models were deleted first. Laravel also puts the
            // lock's key into the payload's context, so that is used instead. This does not work for a listener, whose
            // context is copied from the job that raised the event.
            $context = $fields['illuminate:log:context']['hidden'] ?? [];
            if ($isListener || !isset($context['laravel_unique_job_key'])) {
                throw $e;
            }
            $key = unserialize($context['laravel_unique_job_key']);
            $store = unserialize($context['laravel_unique_job_cache_store']);
            $this->container->make('cache')->store($store)->lock($key)->forceRelease();
        }
    }

    private static function propertiesOfJob(array $fields): array
    {
        $command = $fields['data']['command'];

        return SerializedJob::propertiesOf(Job::isEncrypted($fields) ? decrypt($command) : $command);
    }
}
