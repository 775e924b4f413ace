<?php

// SPDX-License-Identifier: MIT
// Makes the pushes through Queue::using() roll back on a memory store. The extension calls this class.

declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\Internal\QueueInternals;
use JobQueue\Queue;

/** @internal */
final class MemoryTransactions
{
    /** The label of the push in progress, or 0. */
    public int $label = 0;

    /** @var array<int, true> by label */
    public array $rolledBack = [];

    private int $lastLabel = 0;
    private bool $isChecking = false;
    private readonly RollbackDetector $detector;

    public function __construct(private readonly Queue $queue)
    {
        $this->detector = new RollbackDetector();
    }

    /**
     * Calls a push method of the queue on behalf of a view.
     *
     * @param array<mixed> $arguments
     */
    public function push(
        string $method,
        array $arguments,
        \PDO|callable $connection,
        ?callable $inTransaction = null,
    ): mixed {
        $this->check();
        [$outer, $label] = [$this->label, ++$this->lastLabel];
        $this->detector->watch($connection, $inTransaction, function () use ($label): void {
            QueueInternals::undoWrites($this->queue, $label);
            $this->rolledBack[$label] = true;
        });
        QueueInternals::labelWrites($this->queue, $this->label = $label);
        try {
            // Reflection does not apply this file's strict_types.
            return (new \ReflectionMethod($this->queue, $method))->invokeArgs($this->queue, $arguments);
        } finally {
            QueueInternals::labelWrites($this->queue, $outer);
            $this->label = $outer;
        }
    }

    /** Undoes the pushes that have been rolled back. */
    public function check(): void
    {
        if ($this->isChecking || $this->label) {
            return;
        }
        $this->isChecking = true;
        try {
            $this->detector->check();
        } finally {
            $this->isChecking = false;
        }
    }
}
