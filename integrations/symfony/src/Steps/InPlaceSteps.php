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
        [$step, $result] = [new Step($name), null];
        try {
            return $result = $function($step);
        } catch (\Throwable $e) {
            throw $this->failedWith ?? new StepFailed($name, $e);
        } finally {
            if ($undo) {
                $this->addUndo($undo, new Step($name, key: $step->key, result: $result));
            }
        }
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
            try {
                $undo($step);
            } catch (\Throwable $e) {
                throw new UndoFailed("Cannot undo step \"$step->name\": {$e->getMessage()}", previous: $e);
            }
        }
    }
}
