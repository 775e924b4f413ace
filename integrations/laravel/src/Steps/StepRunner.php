<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Steps;

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\MaxAttemptsExceededException;
use Illuminate\Support\InteractsWithTime;
use JobQueue\Internal\JobInternals;
use JobQueue\Job as Native;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Queue;
use JobQueue\Laravel\QueueManager;
use JobQueue\Shared\GivingUp;
use JobQueue\Step;

/**
 * Runs the steps of a job in a jobqueue worker, on behalf of the trait HasSteps.
 *
 * The extension stores and retries steps. This class adds what comes from Laravel: the job's retry settings,
 * encryption, error reports and the check for open database transactions.
 *
 * @internal
 */
final class StepRunner
{
    use InteractsWithTime;

    public function __construct(
        private readonly Job $job,
        private readonly Queue $driver,
        private readonly TransactionGuard $transactions,
        private readonly StepTimer $timer,
    ) {}

    /** Returns null if no jobqueue worker runs the job, whose steps then run in place. */
    public static function of(object $command): ?self
    {
        $class = $command::class;
        if (!property_exists($command, 'job')) {
            throw new \LogicException("$class uses steps, so it needs the trait InteractsWithQueue.");
        }

        /** @var JobContract|null $job */
        $job = $command->job;
        // A suspended job also looks released, but has not ended.
        $hasEnded = $job?->isDeletedOrReleased() && !($job instanceof Job && $job->isSuspended());
        if ($hasEnded || $job?->hasFailed()) {
            throw new \LogicException("$class cannot begin a step after release(), delete() or fail().");
        }
        if ($job instanceof Job) {
            return $job->steps();
        }

        $hasNoWorker = $job === null || $job instanceof SyncJob || $job instanceof FakeJob;
        if ($hasNoWorker || app()->environment(QueueManager::DEVELOPMENT)) {
            return null;
        }

        throw new \LogicException(
            "$class uses steps, which need a jobqueue or sync connection outside development, " .
                "but it is running on [{$job->getConnectionName()}].",
        );
    }

    /** Whether the exception starts the undos of a job that does not catch it. */
    public static function givesUp(\Throwable $error): bool
    {
        $handler = app(ExceptionHandler::class); // Since Laravel 13, it has the rules of $exceptions->dontRetry().

        return GivingUp::isDeliberate($error) ||
            (method_exists($handler, 'shouldStopRetries') && $handler->shouldStopRetries($error));
    }

    /** Returns the extension's job, after making it call atStepBoundary() for each step. */
    public function native(): Native
    {
        $native = $this->job->native();
        // The extension's job keeps the callback, so using $this in it would create a reference cycle.
        $transactions = $this->transactions;
        $timer = $this->timer;
        JobInternals::guardSteps(
            $native,
            static fn(string $name) => self::atStepBoundary($name, $transactions, $timer),
        );

        return $native;
    }

    /**
     * Runs a step with the retry settings that Laravel would apply to the job.
     *
     * @param int|float|list<int|float>|null $backoff
     */
    public function step(
        string $name,
        \Closure $function,
        ?int $tries,
        int|float|array|null $backoff,
        int|float|null $timeout,
        ?\Closure $undo,
    ): mixed {
        // A step that sets no tries follows the job's, and its retryUntil(). Any other step ignores that deadline.
        $isPastDeadline = false;
        if ($tries === null) {
            ['tries' => $tries, 'isPastDeadline' => $isPastDeadline] = $this->stepTries();
        }

        return $this->native()->step(
            $name,
            $this->wrapStep($function, $timeout, $isPastDeadline),
            tries: $tries,
            backoff: $backoff ?? $this->stepBackoff(),
            timeout: $timeout,
            failOnTimeout: (bool) $this->job->shouldFailOnTimeout(),
            undo: $undo ? $this->wrapStep($undo, $timeout) : null,
        );
    }

    /**
     * The undo gets the job's retry settings.
     *
     * @param array<array<mixed>|object> $children results of child()
     * @return array<mixed>
     */
    public function callAll(string $name, array $children, int|float|null $within, ?\Closure $undo): array
    {
        $options = $undo
            ? [
                'undo' => $this->wrapStep($undo),
                'undoTries' => $this->stepTries()['tries'],
                'undoBackoff' => $this->stepBackoff(),
            ]
            : [];

        return $this->native()->callAll($name, $children, $within, ...$options);
    }

    /**
     * Converts a child job to an item for Native::callAll(). $job is a Laravel job or, for a handler outside Laravel,
     * already such an item: [name, payload, 'queue' => …].
     *
     * @return array<mixed>
     */
    public function child(string $step, mixed $job): array
    {
        if (is_object($job)) {
            return $this->driver->childItem($job, $this->job->getQueue(), Job::isEncrypted($this->job->payload()));
        }

        return is_array($job) && isset($job['queue'])
            ? $job
            : throw new \InvalidArgumentException(
                "Step [$step]: a named job needs the option `queue`, " .
                    "because the workers of [{$this->job->getQueue()}] run only Laravel's jobs.",
            );
    }

    /**
     * Derives the tries of a step that sets none from the job's settings. As in Laravel, a deadline replaces `tries`.
     * After the deadline, a step gets one try.
     *
     * @return array{tries: int, isPastDeadline: bool} 0 tries means unlimited
     */
    private function stepTries(): array
    {
        $deadline = $this->job->deadline();
        if ($deadline && $deadline < $this->currentTime()) {
            return ['tries' => 1, 'isPastDeadline' => true];
        }
        // The lower limit applies. array_filter() drops those that are unset or unlimited.
        $limits = array_filter([$deadline ? null : $this->job->maxTries(), $this->job->maxExceptions()]);

        return ['tries' => $limits ? (int) min($limits) : 0, 'isPastDeadline' => false];
    }

    /** @return list<int> the job's backoff in seconds, or else the worker's */
    private function stepBackoff(): array
    {
        $backoff = $this->job->backoff() ?? $this->driver->workerBackoff;

        return array_map(
            static fn($seconds) => max(0, (int) $seconds),
            is_array($backoff) ? array_values($backoff) : explode(',', (string) $backoff),
        );
    }

    private function wrapStep(
        \Closure $function,
        int|float|null $timeout = null,
        bool $isPastDeadline = false,
    ): \Closure {
        if (Job::isEncrypted($this->job->payload())) {
            $function = static fn(Step $step) => EncryptedStep::encrypt($function(new EncryptedStep($step)));
        }

        return function (Step $step) use ($function, $timeout, $isPastDeadline): mixed {
            $this->timer->beginStep($timeout);
            try {
                // After the deadline, a step may still have its first try, but no retry.
                if ($isPastDeadline && $step->failures > 0) {
                    throw MaxAttemptsExceededException::forJob($this->job);
                }

                $result = $function($step);
                self::atStepBoundary($step->name, $this->transactions, $this->timer);

                return $result;
            } catch (\Throwable $e) {
                $this->transactions->rollBack(); // The transaction could lock the store.
                report($e); // The worker will not see this exception.

                throw $e;
            } finally {
                $this->timer->endStep();
                $this->job->endRunIfOutcomeIsDeferred();
            }
        };
    }

    /** Runs before a step starts, and before its progress or result is stored. */
    private static function atStepBoundary(string $step, TransactionGuard $transactions, StepTimer $timer): void
    {
        if ($transactions->isOpen()) {
            throw new \LogicException(
                "Step [$step] cannot be used inside a database transaction, " .
                    'because a rollback would not undo it. Put the transaction inside the step.',
            );
        }
        $timer->restartAlarm();
    }
}
