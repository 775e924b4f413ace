<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\ChainedBatch;

/**
 * Carries what a job passes on, such as its tags (see Inheritance), into and across a batch. Both methods return an
 * argument for JobOptions::inheriting(), which applies it to the jobs that are dispatched meanwhile.
 *
 * In the chain [A, a batch, B], B should inherit from A, but is dispatched by whichever job of the batch ends last:
 *
 * 1. A dispatches Laravel's ChainedBatch job, which inherits from A and starts the batch.
 * 2. forAddedJobs() gives each job of the batch a second copy of those values, `afterBatch`. JobOptions stores that
 *    copy in the job's payload, under the key CHAIN_FIELD.
 * 3. In the job that ends last, forJobAfterBatch() reads the copy for B.
 *
 * @internal
 */
final class BatchInheritance
{
    /** Returns the values for the jobs that $command, the application's object in $job, adds to a batch. */
    public static function forAddedJobs(Job $job, object $command): array
    {
        if ($command instanceof ChainedBatch) {
            $inheritance = Inheritance::from($job);

            return ['afterBatch' => $inheritance] + $inheritance;
        }

        // `batchId` is a filter: the jobs that $command dispatches outside its own batch inherit nothing.
        return isset($command->batchId) ? ['batchId' => $command->batchId] + Inheritance::from($job) : [];
    }

    public static function forJobAfterBatch(Job $batchJob): array
    {
        return $batchJob->payload()[JobOptions::CHAIN_FIELD] ?? [];
    }
}
