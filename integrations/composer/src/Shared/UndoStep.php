<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Step;

/**
 * The Step object that the application's undo receives.
 *
 * The extension's own Step has the step's result as it was stored, for example serialized. This wrapper has the value
 * that the application returned, and passes everything else on.
 *
 * @internal
 */
final class UndoStep extends Step
{
    private function __construct(private readonly Step $stored, mixed $result)
    {
        parent::__construct($stored->name, $stored->cursor, $stored->failures, $stored->key, $result);
    }

    /**
     * Returns a closure that takes the extension's Step and calls $undo, or null if there is no undo.
     *
     * @param \Closure $unpack converts the stored result, if $undo has a required parameter
     * @return ($undo is null ? null : \Closure)
     */
    public static function wrap(?callable $undo, \Closure $unpack): ?\Closure
    {
        if ($undo === null) {
            return null;
        }

        return static function (Step $step) use ($undo, $unpack): void {
            if ((new \ReflectionFunction($undo(...)))->getNumberOfRequiredParameters() > 0) {
                $undo(new self($step, $unpack($step->result)));
            } else {
                $undo();
            }
        };
    }

    public function checkpoint(mixed $cursor): void
    {
        $this->stored->checkpoint($cursor);
        parent::checkpoint($cursor);
    }

    public function preview(mixed $value): void
    {
        $this->stored->preview($value);
    }
}
