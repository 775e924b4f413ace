<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Steps;

use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Support\Facades\Bus;
use JobQueue\Laravel\StepValue;
use JobQueue\Shared\InPlaceSteps as Base;
use JobQueue\Step;
use JobQueue\UndoFailed;

/**
 * Runs the steps of a job without a jobqueue worker, for example on the sync connection.
 *
 * @internal
 */
final class InPlaceSteps extends Base
{
    /** @var \WeakMap<JobContract, self>|null */
    private static ?\WeakMap $running = null;

    /** Returns the instance that remembers the steps of this job, or a new one if handle() was called directly. */
    public static function of(?JobContract $job): self
    {
        self::$running ??= new \WeakMap();

        return $job ? (self::$running[$job] ??= new self()) : new self();
    }

    /** Call this when the job has returned or thrown $error. It runs the undos if the job has given up. */
    public static function end(JobContract $job, ?\Throwable $error = null): void
    {
        $steps = self::$running[$job] ?? null;
        if (!$steps) {
            return;
        }
        unset(self::$running[$job]);

        // Laravel's worker also sets hasFailed(), after an exception on the last try. So the flag proves a call of
        // fail() only if there was no exception, or no worker (SyncJob and FakeJob).
        $hasCalledFail = $job->hasFailed() && (!$error || $job instanceof SyncJob || $job instanceof FakeJob);
        if ($hasCalledFail || ($error && StepRunner::givesUp($error))) {
            try {
                $steps->undo();
            } catch (UndoFailed $e) {
                report($e); // An exception would keep Laravel from failing the job.
            }
        }
    }

    /** Reports a step's exception at once, because Laravel is told to ignore the StepFailed that wraps it. */
    public function step(string $name, \Closure $function, ?\Closure $undo): mixed
    {
        $reportingErrors = static function (Step $step) use ($function): mixed {
            try {
                return $function($step);
            } catch (\Throwable $e) {
                report($e);

                throw $e;
            }
        };

        return parent::step($name, $reportingErrors, $undo);
    }

    /**
     * Runs the child jobs one after another, and returns their results in the form of StepValue::pack().
     *
     * @param array<mixed> $jobs
     * @return array<mixed>
     */
    public function callAll(string $name, array $jobs, ?\Closure $undo): array
    {
        $results = $errors = [];
        foreach ($jobs as $key => $job) {
            if (!is_object($job)) {
                throw new \LogicException("Step [$name]: a named job needs a worker of a jobqueue connection.");
            }
            $job = clone $job;
            // The FakeJob records whether the child calls $this->fail() or $this->release().
            $queueJob = new FakeJob();
            if (method_exists($job, 'setJob')) {
                $job->setJob($queueJob);
            }

            try {
                $result = StepValue::pack(Bus::dispatchNow($job));
                if ($queueJob->hasFailed()) {
                    // @phpstan-ignore nullCoalesce.property (it is null after a call of fail without an exception)
                    throw $queueJob->failedWith ?? new ManuallyFailedException();
                }
                if ($queueJob->isReleased()) {
                    throw new \RuntimeException('The child job was released, but no worker will run it again.');
                }
                $results[$key] = $result;
                self::end($queueJob);
            } catch (\Throwable $e) {
                self::end($queueJob, $e);
                $errors[$key] = $e->getMessage();
                if (method_exists($job, 'failed')) {
                    $job->failed($e);
                }
            }
        }
        $this->finishCall($name, $results, $errors, $undo);

        return $results;
    }
}
