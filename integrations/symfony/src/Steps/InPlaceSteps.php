<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Step;
use JobQueue\StepFailed;
use JobQueue\UndoFailed;

/**
 * Runs the functions and undos of a message that has no job. Nothing is stored or retried.
 *
 * @internal
 */
final class InPlaceSteps
{
    /** What Steps::fail() has thrown. */
    public ?\Throwable $failedWith = null;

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

            throw $this->failedWith ?? new StepFailed($name, $e);
        }
        if ($undo) {
            $this->addUndo($undo, new Step($name, key: $step->key, result: $result));
        }

        return $result;
    }

    public function addUndo(\Closure $undo, Step $step): void
    {
        $this->undos[] = [$undo, $step];
    }

    public function commit(): void
    {
        $this->undos = [];
    }

    /** @throws UndoFailed the older undos have not run */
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
