<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use JobQueue\Step;

/**
 * Wraps a running undo, to give it the unpacked result of its step.
 *
 * @internal
 */
final class UndoStep extends Step
{
    public function __construct(private readonly Step $stored, mixed $result)
    {
        parent::__construct($stored->name, $stored->cursor, $stored->failures, $stored->key, $result);
    }

    /** Returns a closure that takes the stored step, and calls the application's undo. */
    public static function wrap(?callable $undo, \Closure $unpack): ?\Closure
    {
        if ($undo === null) {
            return null;
        }

        return static function (Step $step) use ($undo, $unpack): void {
            $takesStep = (new \ReflectionFunction($undo(...)))->getNumberOfRequiredParameters() > 0;
            $takesStep ? $undo(new self($step, $unpack($step->result))) : $undo();
        };
    }

    public function checkpoint(mixed $cursor): void
    {
        $this->stored->checkpoint($cursor);
        parent::checkpoint($cursor);
    }

    public function setTries(int $tries): void
    {
        $this->stored->setTries($tries);
    }
}
