<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Execution;

use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Database\Eloquent\ModelNotFoundException;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\InteractsWithQueue;
use Illuminate\Support\Str;
use JobQueue\Internal\Arguments;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\JobArguments;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Payload\SerializedJob;
use JobQueue\Laravel\Steps\ResumedJobPipeline;

/**
 * Laravel's CallQueuedHandler, with these additions:
 *
 * - Transactions: a job that leaves one open does not count as successful.
 * - Steps: missing models, middleware and locks must not discard or block a half-finished job.
 * - Privacy: sensitive arguments are masked, and those of an encrypted chain are hidden.
 * - Moved jobs: a chain follows a job that an operator has moved to another queue.
 *
 * @internal
 */
final class GuardedCallQueuedHandler extends CallQueuedHandler
{
    /** @var \WeakReference<Job> The job keeps this handler, and a cycle would keep its payload in memory (rule G16). */
    private readonly \WeakReference $job;

    /**
     * @param CallQueuedHandler $stock the handler that Laravel would use, whose dependencies this one shares
     * @param Job $job the queue job. Laravel passes the same object to some methods, typed only as JobContract.
     */
    public function __construct(CallQueuedHandler $stock, private readonly TransactionGuard $transactions, Job $job)
    {
        parent::__construct($stock->dispatcher, $stock->container);
        $this->job = \WeakReference::create($job);
    }

    private function job(): Job
    {
        /** @var Job only the job calls this handler */
        return $this->job->get();
    }

    /** @param array{commandName: class-string, command: string} $data */
    protected function getCommand(array $data, mixed ...$arguments)
    {
        $command = $this->restoreCommand($data, $arguments);
        Arguments::maskSensitive($this->job()->native(), $command);
        // If an operator has moved the job from its chain's queue to another, the rest of the chain follows it.
        if (isset($command->chainQueue, $command->queue) && $command->chainQueue === $command->queue) {
            $command->chainQueue = $command->queue = $this->job()->getQueue();
        }

        return $command;
    }

    /**
     * Unlike in Laravel, a missing model does not fail a job that has completed steps, because one of its own steps may
     * have deleted the model.
     *
     * @param array{commandName: class-string, command: string} $data
     * @param array<mixed> $arguments
     * @return object
     */
    private function restoreCommand(array $data, array $arguments): mixed
    {
        try {
            /** @var object */
            return parent::getCommand($data, ...$arguments);
        } catch (ModelNotFoundException $e) {
            $usesSerializesModels = method_exists($data['commandName'], 'restoreModel');
            throw_unless($usesSerializesModels && $this->job()->hasStoredSteps(), $e);
        }

        return self::restoreWithoutMissingModels($data);
    }

    /**
     * Restores the properties one by one. One whose model is missing is left unset, so that only reading it throws.
     *
     * @param array{commandName: class-string, command: string} $data
     */
    private static function restoreWithoutMissingModels(array $data): object
    {
        $serialized = SerializedJob::decrypt($data['command']);
        $command = (new \ReflectionClass($data['commandName']))->newInstanceWithoutConstructor();
        // Replacing O:length:"class" by "a" turns the serialized object into an array of its properties.
        /** @var array<string, mixed> $properties */
        $properties = unserialize((string) preg_replace('/^O:\d+:"[^"]+"/', 'a', $serialized));
        foreach ($properties as $key => $value) {
            try {
                // @phpstan-ignore method.notFound (the class uses SerializesModels)
                $command->__unserialize([$key => $value]);
            } catch (ModelNotFoundException) {
                // The key of a private or protected property has a prefix that ends in a NUL byte.
                $property = new \ReflectionProperty($command, Str::afterLast($key, "\0"));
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
    protected function handleModelNotFound(JobContract $job, $e, mixed ...$arguments)
    {
        if ($this->job()->hasStoredSteps()) {
            $this->job()->failWithoutUndo($e);
        } else {
            parent::handleModelNotFound($job, $e, ...$arguments);
        }
    }

    /** @param object $command */
    protected function dispatchThroughMiddleware(JobContract $job, $command, mixed ...$arguments)
    {
        // After the last middleware, Laravel calls handle() through $this->dispatcher.
        $bus = $this->dispatcher;
        // @phpstan-ignore assign.propertyType (GuardedBus forwards the other methods with __call)
        $this->dispatcher = new GuardedBus($bus, $this->transactions, $this->job());
        try {
            $pipeline = ResumedJobPipeline::of($this->job(), $command);
            $result = $pipeline
                ? $pipeline->run($this->dispatchWithoutMiddleware(...))
                : parent::dispatchThroughMiddleware($job, $command, ...$arguments);
        } finally {
            $this->dispatcher = $bus; // GuardedBus refers to the job.
        }

        // These throw if the job has left a transaction open or has run its undos, so that Laravel does not take it for
        // successful.
        $this->job()->checkTransactions();
        $this->job()->checkUndos();

        return $result;
    }

    private function dispatchWithoutMiddleware(object $command): mixed
    {
        /** @var object|null $handler */
        $handler = $this->dispatcher->getCommandHandler($command) ?: null;
        if ($handler && in_array(InteractsWithQueue::class, class_uses_recursive($handler), true)) {
            // @phpstan-ignore method.notFound (the class uses InteractsWithQueue)
            $handler->setJob($this->job());
        }

        return $this->dispatcher->dispatchNow($command, $handler);
    }

    /**
     * Releases the unique lock, unless an earlier run of a ShouldBeUniqueUntilProcessing job with steps has done so.
     * The lock may belong to another dispatch by now.
     */
    protected function ensureUniqueJobLockIsReleased($command, mixed ...$arguments)
    {
        $wasReleased =
            $command instanceof ShouldBeUniqueUntilProcessing &&
            Job::hasSteps($command) &&
            $this->job()->hasStoredSteps();
        if (!$wasReleased) {
            parent::ensureUniqueJobLockIsReleased($command, ...$arguments);
        }
    }

    /**
     * If this job is encrypted, the rest of its chain was encrypted with it, so the dashboard must not show the next
     * job's arguments either.
     */
    protected function ensureNextJobInChainIsDispatched($command, mixed ...$arguments)
    {
        JobArguments::$continuesHiddenChain = Payload::isHidden($this->job()->payload());
        try {
            parent::ensureNextJobInChainIsDispatched($command, ...$arguments);
        } finally {
            JobArguments::$continuesHiddenChain = false;
        }
    }

    /**
     * Updates the batch, which may run its callbacks and continue a chain. The job already counts as successful then,
     * so a transaction that a callback leaves open is rolled back and reported, but does not fail the job.
     *
     * @param object $command
     */
    protected function ensureSuccessfulBatchJobIsRecorded($command, mixed ...$arguments)
    {
        parent::ensureSuccessfulBatchJobIsRecorded($command, ...$arguments);
        if (isset($command->batchId)) {
            $this->transactions->rollBackAndReport();
        }
    }
}
