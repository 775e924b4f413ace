<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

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
