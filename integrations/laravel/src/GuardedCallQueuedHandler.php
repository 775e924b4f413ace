<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Bus\Dispatcher;
use Illuminate\Contracts\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\CallQueuedHandler;

/**
 * Laravel's handler of job classes, with a check for open transactions before it continues the chain, updates the batch and deletes the job.
 *
 * @internal
 */
final class GuardedCallQueuedHandler extends CallQueuedHandler
{
    public function __construct(Dispatcher $dispatcher, Container $container, private readonly TransactionGuard $transactions)
    {
        parent::__construct($dispatcher, $container);
        // The call of the bus is the only step that Laravel takes between the middleware and handle().
        $this->dispatcher = new class ($dispatcher, $transactions) {
            public function __construct(private readonly Dispatcher $bus, private readonly TransactionGuard $transactions) {}

            public function __call(string $method, array $arguments): mixed
            {
                $call = fn() => $this->bus->$method(...$arguments);

                return $method === 'dispatchNow' ? $this->transactions->aroundHandle($call) : $call();
            }
        };
    }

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
            $this->transactions->rollBackAndReport();
        }
    }
}
