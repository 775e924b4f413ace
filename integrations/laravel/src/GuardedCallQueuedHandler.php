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
        return (new TransactionGuard($this->container))->run(fn () => parent::dispatchThroughMiddleware($job, $command));
    }
}
