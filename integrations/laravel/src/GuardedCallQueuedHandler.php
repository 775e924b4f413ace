<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Bus\Dispatcher;
use Illuminate\Contracts\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Queue\CallQueuedHandler;

/**
 * Laravel's handler of job classes, with a check for open transactions before it continues the chain, updates the batch
 * and deletes the job. It also ends a suspension right outside handle(), so that to middleware the job has returned
 * after a release().
 *
 * @internal
 */
final class GuardedCallQueuedHandler extends CallQueuedHandler
{
    public function __construct(
        Dispatcher $dispatcher,
        Container $container,
        private readonly TransactionGuard $transactions,
    ) {
        parent::__construct($dispatcher, $container);
        // The call of the bus is the only step that Laravel takes between the middleware and handle().
        $this->dispatcher = new class ($dispatcher, $transactions) {
            public Job $job;

            public function __construct(
                private readonly Dispatcher $bus,
                private readonly TransactionGuard $transactions,
            ) {}

            public function __call(string $method, array $arguments): mixed
            {
                $call = fn() => $this->bus->$method(...$arguments);

                if ($method !== 'dispatchNow') {
                    return $call();
                }
                $result = $this->transactions->aroundHandle(fn() => $this->job->native()->untilSuspended($call));
                $this->job->result = $this->job->native()->flowId === null ? null : StepValue::pack($result);

                return $result;
            }
        };
    }

    protected function dispatchThroughMiddleware(JobContract $job, $command)
    {
        $this->dispatcher->job = $job;
        $result = parent::dispatchThroughMiddleware($job, $command);
        $job->checkTransactions();

        return $result;
    }

    /**
     * An earlier run has released the lock of ShouldBeUniqueUntilProcessing, and it may belong to another dispatch by
     * now.
     */
    protected function ensureUniqueJobLockIsReleased($command)
    {
        $job =
            $command instanceof ShouldBeUniqueUntilProcessing && Job::hasSteps($command) ? $command->job ?? null : null;
        if (!($job instanceof Job) || !$job->hasStoredSteps()) {
            parent::ensureUniqueJobLockIsReleased($command);
        }
    }

    /** The job has counted as successful when the batch's callbacks run, so they cannot fail it. */
    protected function ensureSuccessfulBatchJobIsRecorded($command)
    {
        parent::ensureSuccessfulBatchJobIsRecorded($command);
        if (isset($command->batchId)) {
            $this->transactions->rollBackAndReport();
        }
    }
}
