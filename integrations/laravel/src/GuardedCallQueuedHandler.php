<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\ChainedBatch;
use Illuminate\Contracts\Bus\Dispatcher;
use Illuminate\Contracts\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\InteractsWithQueue;
use JobQueue\Internal\Arguments;

/**
 * Laravel's CallQueuedHandler, which unserializes a job and runs it through its middleware, with three additions:
 *
 * - It checks for transactions that the job has left open, before Laravel continues the chain, updates the batch and
 *   deletes the job.
 * - It supports jobs with steps, which are parts of handle() whose results are stored so that a later run skips them
 *   (see HasSteps). If a step suspends the job, for example to sleep, the middleware sees a job that has returned after
 *   a release().
 * - The later jobs of a chain or batch inherit this job's tags and a reference to this job, so that deleting the jobs
 *   tagged "user:42" also finds them. JobOptions::inheriting($values, $callback) adds such values to the jobs that
 *   $callback dispatches.
 *
 * @internal
 */
final class GuardedCallQueuedHandler extends CallQueuedHandler
{
    public function __construct(
        Dispatcher $dispatcher,
        Container $container,
        private readonly TransactionGuard $transactions,
        private readonly Job $job,
    ) {
        parent::__construct($dispatcher, $container);
        $this->dispatcher = self::guardedBus($dispatcher, $transactions, $job);
    }

    /**
     * Returns a proxy of the bus that wraps the job's handle(). Laravel has no hook between the middleware and
     * handle(), where it only calls the bus's dispatchNow().
     */
    private static function guardedBus(Dispatcher $bus, TransactionGuard $transactions, Job $job): object
    {
        return new class ($bus, $transactions, $job) {
            /** The WithoutOverlapping locks of a job with steps. dispatchThroughMiddleware() sets them. */
            public ?OverlapLocks $locks = null;

            public function __construct(
                private readonly Dispatcher $bus,
                private readonly TransactionGuard $transactions,
                private readonly Job $job,
            ) {}

            public function __call(string $method, array $arguments): mixed
            {
                $call = fn() => $this->bus->$method(...$arguments);

                if ($method !== 'dispatchNow') {
                    return $call();
                }
                $handle = fn() => $this->transactions->aroundHandle(fn() => $this->job->untilSuspended($call));
                $result = $this->locks ? $this->locks->whileHeld($handle) : $handle();
                $this->keepResultForParent($result);

                return $result;
            }

            /** A result is stored only for a child job, whose parent waits for it in HasSteps::call(). */
            private function keepResultForParent(mixed $result): void
            {
                $isChild = $this->job->native()->flowId !== null;
                $packed = $isChild ? StepValue::pack($result) : null;
                $this->job->result = Job::isEncrypted($this->job->payload())
                    ? EncryptedStep::encrypt($packed)
                    : $packed;
            }
        };
    }

    protected function getCommand(array $data, ...$arguments)
    {
        $command = $this->restoreCommand($data, $arguments);
        Arguments::maskSensitive($this->job->native(), $command);
        // If an operator has moved the job from its chain's queue to another, the rest of the chain follows it.
        if (isset($command->chainQueue, $command->queue) && $command->chainQueue === $command->queue) {
            $command->chainQueue = $command->queue = $this->job->getQueue();
        }

        return $command;
    }

    /**
     * Unserializes the job. Unlike in Laravel, a missing model does not fail a job that has completed steps, because
     * one of its own steps may have deleted the model.
     */
    private function restoreCommand(array $data, array $arguments): mixed
    {
        try {
            return parent::getCommand($data, ...$arguments);
        } catch (ModelNotFoundException $e) {
            $usesSerializesModels = method_exists($data['commandName'], 'restoreModel');
            throw_unless($usesSerializesModels && $this->job->hasStoredSteps(), $e);
        }

        return $this->restoreWithoutMissingModels($data);
    }

    /** Restores the properties one by one. One whose model is missing is left unset, so that only reading it throws. */
    private function restoreWithoutMissingModels(array $data): object
    {
        $serialized = str_starts_with($data['command'], 'O:') ? $data['command'] : decrypt($data['command']);
        $command = (new \ReflectionClass($data['commandName']))->newInstanceWithoutConstructor();
        // Replacing O:length:"class" by "a" turns the serialized object into an array of its properties.
        foreach (unserialize(preg_replace('/^O:\d+:"[^"]+"/', 'a', $serialized)) as $key => $value) {
            try {
                $command->__unserialize([$key => $value]);
            } catch (ModelNotFoundException) {
                // The key of a private or protected property has a prefix that ends in a NUL byte.
                $property = new \ReflectionProperty($command, last(explode("\0", $key)));
                $unset = function (string $name): void {
                    unset($this->$name);
                };
                $unset->bindTo($command, $property->class)($property->name);
                logger()->warning("$property->class::\$$property->name is unset, because its model has been deleted.");
            }
        }

        return $command;
    }

    /** Fails a job that has done a part of its work, which deleteWhenMissingModels would discard silently. */
    protected function handleModelNotFound(JobContract $job, $e, ...$arguments)
    {
        return $this->job->hasStoredSteps()
            ? $this->job->failWithoutUndo($e)
            : parent::handleModelNotFound($job, $e, ...$arguments);
    }

    protected function dispatchThroughMiddleware(JobContract $job, $command, ...$arguments)
    {
        // If an earlier run was killed, its WithoutOverlapping locks would keep the job from finishing its steps.
        $this->dispatcher->locks = Job::hasSteps($command) ? new OverlapLocks($command, $job->getJobId()) : null;
        $this->dispatcher->locks?->releaseAbandoned();

        // If a middleware skipped a job that has done half of its steps, Laravel would take the job for successful.
        // This pipeline postpones or fails such a job instead. It is null for a job without stored steps or middleware.
        $pipeline = ResumedJobPipeline::of($this->job, $command);
        $result = JobOptions::inheriting(
            $this->inheritanceOfBatchJobs($command),
            fn() => $pipeline
                ? $pipeline->run($this->dispatchWithoutMiddleware(...))
                : parent::dispatchThroughMiddleware($job, $command, ...$arguments),
        );
        // These throw if the job has left a transaction open or has reversed its steps, so that Laravel does not take
        // it for successful.
        $job->checkTransactions();
        $job->checkUndos();

        return $result;
    }

    private function dispatchWithoutMiddleware(object $command): mixed
    {
        $handler = $this->dispatcher->getCommandHandler($command) ?: null;
        if ($handler && in_array(InteractsWithQueue::class, class_uses_recursive($handler), true)) {
            $handler->setJob($this->job);
        }

        return $this->dispatcher->dispatchNow($command, $handler);
    }

    /** Returns the values to pass on to any jobs that $command adds to a batch. */
    private function inheritanceOfBatchJobs(object $command): array
    {
        // In the chain [A, a batch, B], Laravel's ChainedBatch job starts the batch, and whichever job of the batch
        // ends last dispatches B. Each job of the batch therefore also carries B's values, as `afterBatch`.
        if ($command instanceof ChainedBatch) {
            $inheritance = Inheritance::from($this->job);

            return ['afterBatch' => $inheritance] + $inheritance;
        }

        // `batchId` is not inherited. It keeps the jobs that $command dispatches outside its batch from inheriting.
        return isset($command->batchId) ? ['batchId' => $command->batchId] + Inheritance::from($this->job) : [];
    }

    /**
     * Releases the unique lock, unless an earlier run of a ShouldBeUniqueUntilProcessing job with steps has done so.
     * The lock may belong to another dispatch by now.
     */
    protected function ensureUniqueJobLockIsReleased($command, ...$arguments)
    {
        $wasReleased =
            $command instanceof ShouldBeUniqueUntilProcessing &&
            Job::hasSteps($command) &&
            $this->job->hasStoredSteps();
        if (!$wasReleased) {
            parent::ensureUniqueJobLockIsReleased($command, ...$arguments);
        }
    }

    /**
     * Dispatches the next job of the chain with this job's tags. If this job is encrypted, the rest of its chain was
     * encrypted with it, so the dashboard must not show the next job's arguments either.
     */
    protected function ensureNextJobInChainIsDispatched($command, ...$arguments)
    {
        JobArguments::$continuesHiddenChain = Payload::isHidden($this->job->payload());
        try {
            JobOptions::inheriting(
                empty($command->chained) ? [] : Inheritance::from($this->job),
                fn() => parent::ensureNextJobInChainIsDispatched($command, ...$arguments),
            );
        } finally {
            JobArguments::$continuesHiddenChain = false;
        }
    }

    /**
     * Updates the batch, which may run its callbacks and continue a chain. The job already counts as successful then,
     * so a transaction that a callback leaves open is rolled back and reported, but does not fail the job.
     */
    protected function ensureSuccessfulBatchJobIsRecorded($command, ...$arguments)
    {
        // CHAIN_FIELD is where the payload keeps `afterBatch`; see inheritanceOfBatchJobs().
        $afterBatch = isset($command->batchId) ? $this->job->payload()[JobOptions::CHAIN_FIELD] ?? [] : [];
        JobOptions::inheriting(
            $afterBatch,
            fn() => parent::ensureSuccessfulBatchJobIsRecorded($command, ...$arguments),
        );
        if (isset($command->batchId)) {
            $this->transactions->rollBackAndReport();
        }
    }
}
