<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\CallQueuedHandler;

/**
 * Laravel's handler of job classes, with a check for open transactions before it continues the chain, updates the batch and deletes the job.
 *
 * @internal
 */
final class GuardedCallQueuedHandler extends CallQueuedHandler
{
    protected function dispatchThroughMiddleware(JobContract $job, $command)
    {
        $result = parent::dispatchThroughMiddleware($job, $command);
        $job->checkTransactions();

        return $result;
    }

    /** The job has counted as successful when the batch's callbacks run, so they cannot fail it. */
    protected function ensureSuccessfulBatchJobIsRecorded($command)
    {
        parent::ensureSuccessfulBatchJobIsRecorded($command);
        if (isset($command->batchId)) {
            $this->container->make(TransactionGuard::class)->rollBackAndReport();
        }
    }
}
