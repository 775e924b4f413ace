<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\ChildFailed;
use JobQueue\Step;
use JobQueue\StepFailed;
use JobQueue\UndoFailed;

/**
 * Runs the steps of one job without a jobqueue worker, for example on a synchronous connection or in a test.
 *
 * Each step is simply called, and only the undos are remembered.
 *
 * @internal
 */
class InPlaceSteps
{
    /** Symfony's adapter sets this if the job fails itself on purpose. step() then throws it instead of StepFailed. */
    public ?\Throwable $explicitFailure = null;

    /** @var list<array{\Closure, Step}> the pending undos and their arguments, oldest first */
    private array $undos = [];

    public function step(string $name, \Closure $function, ?\Closure $undo): mixed
    {
        $step = new Step($name);
        try {
            $result = $function($step);
        } catch (\Throwable $e) {
            // A failed step is undone whether or not the handler catches the failure.
            if ($undo) {
                $this->runUndo($undo, new Step($name, key: $step->key));
            }

            throw $this->explicitFailure ?? new StepFailed($name, $e);
        }
        if ($undo) {
            $this->undos[] = [$undo, new Step($name, key: $step->key, result: $result)];
        }

        return $result;
    }

    /**
     * Ends a step whose child jobs the caller has run.
     *
     * @param array<mixed> $results of the children that have succeeded, by key
     * @param array<string> $errors the messages of the others, by key
     * @throws ChildFailed if there are errors
     */
    public function finishCall(string $name, array $results, array $errors, ?\Closure $undo): void
    {
        if ($undo && $results) {
            $this->undos[] = [$undo, new Step($name, result: $results)];
        }
        if ($errors) {
            $failure = new ChildFailed("Step \"$name\": a child job failed: " . reset($errors));
            $failure->reason = 'failed_by_handler';
            $failure->results = $results;
            $failure->errors = $errors;

            throw $failure;
        }
    }

    public function commit(): void
    {
        $this->undos = [];
    }

    /**
     * Reverses the steps since the last commit(), newest first.
     *
     * @throws UndoFailed the older undos have not run
     */
    public function undo(): void
    {
        foreach (array_reverse($this->undos) as [$undo, $step]) {
            $this->runUndo($undo, $step);
        }
    }

    private function runUndo(\Closure $undo, Step $step): void
    {
        try {
            $undo($step);
        } catch (\Throwable $e) {
            $this->undos = [];

            throw new UndoFailed("Cannot undo step \"$step->name\": {$e->getMessage()}", previous: $e);
        }
    }
}
