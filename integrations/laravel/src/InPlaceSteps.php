<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Support\Facades\Bus;
use JobQueue\ChildFailed;
use JobQueue\Step;
use JobQueue\StepFailed;

/**
 * Runs the functions and children of a job that has no worker. Nothing is stored or retried.
 *
 * @internal
 */
final class InPlaceSteps
{
    public static function step(string $name, \Closure $function): mixed
    {
        try {
            return $function(new Step($name));
        } catch (\Throwable $e) {
            report($e);

            throw new StepFailed($name, $e);
        }
    }

    public static function callAll(string $name, array $jobs): array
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
            } catch (\Throwable $e) {
                $errors[$key] = $e->getMessage();
                method_exists($job, 'failed') && $job->failed($e);
            }
        }
        if ($errors) {
            $failure = new ChildFailed("Step [$name]: a child job failed: " . reset($errors));
            [$failure->reason, $failure->results, $failure->errors] = ['failed_by_handler', $results, $errors];

            throw $failure;
        }

        return $results;
    }
}
