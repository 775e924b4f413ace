<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Support\Facades\Bus;
use JobQueue\ChildFailed;
use JobQueue\Step;
use JobQueue\StepException;
use JobQueue\StepFailed;
use JobQueue\UndoFailed;

/**
 * Runs the functions, children and undos of a job that has no worker. Nothing is stored or retried.
 *
 * @internal
 */
final class InPlaceSteps
{
    /** @var \WeakMap<JobContract, self>|null */
    private static ?\WeakMap $running = null;

    /** @var list<array{\Closure, Step}> the pending undos and their arguments, oldest first */
    private array $undos = [];

    public static function of(?JobContract $job): self
    {
        self::$running ??= new \WeakMap();

        return $job ? (self::$running[$job] ??= new self()) : new self();
    }

    /** Runs the pending undos if the job has given up. Call this when its code has returned or thrown $error. */
    public static function end(JobContract $job, ?\Throwable $error = null): void
    {
        if (!($steps = self::$running[$job] ?? null)) {
            return;
        }
        unset(self::$running[$job]);
        // After an exception, a worker may have failed the job because it has no tries left.
        $hasCalledFail = $job->hasFailed() && (!$error || $job instanceof SyncJob || $job instanceof FakeJob);
        if ($hasCalledFail || $error instanceof StepException) {
            $steps->undo();
        }
    }

    public function step(string $name, \Closure $function, ?\Closure $undo): mixed
    {
        $step = new Step($name);
        try {
            $result = $function($step);
        } catch (\Throwable $e) {
            report($e);
            // A failed step is undone whether or not the job catches the failure.
            if ($undo) {
                $this->runUndo($undo, new Step($name, key: $step->key));
            }

            throw new StepFailed($name, $e);
        }
        if ($undo) {
            $this->undos[] = [$undo, new Step($name, key: $step->key, result: $result)];
        }

        return $result;
    }

    public function commit(): void
    {
        $this->undos = [];
    }

    public function callAll(string $name, array $jobs, ?\Closure $undo): array
    {
        $results = $errors = [];
        foreach ($jobs as $key => $job) {
            $job = is_object($job)
                ? clone $job
                : throw new \LogicException("Step [$name]: a named job needs a worker of a jobqueue connection.");
            $attempt = new FakeJob();
            method_exists($job, 'setJob') && $job->setJob($attempt);
            try {
                $result = StepValue::pack(Bus::dispatchNow($job));
                $results[$key] = $attempt->hasFailed()
                    ? throw $attempt->failedWith ?? new ManuallyFailedException()
                    : $result;
                self::end($attempt);
            } catch (\Throwable $e) {
                self::end($attempt, $e);
                $errors[$key] = $e->getMessage();
                method_exists($job, 'failed') && $job->failed($e);
            }
        }
        if ($undo && $results) {
            $this->undos[] = [$undo, new Step($name, result: $results)];
        }
        if ($errors) {
            $failure = new ChildFailed("Step [$name]: a child job failed: " . reset($errors));
            [$failure->reason, $failure->results, $failure->errors] = ['failed_by_handler', $results, $errors];

            throw $failure;
        }

        return $results;
    }

    /** A failure is only reported, because an exception would keep Laravel from failing the job. */
    private function undo(): void
    {
        try {
            foreach (array_reverse($this->undos) as [$undo, $step]) {
                $this->runUndo($undo, $step);
            }
        } catch (UndoFailed $e) {
            report($e);
        }
    }

    private function runUndo(\Closure $undo, Step $step): void
    {
        try {
            $undo($step);
        } catch (\Throwable $e) {
            $this->undos = [];

            throw new UndoFailed("Cannot undo step [$step->name]: {$e->getMessage()}", previous: $e);
        }
    }
}
