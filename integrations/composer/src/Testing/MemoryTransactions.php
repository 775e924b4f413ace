<?php

// SPDX-License-Identifier: MIT
// Makes the pushes through Queue::using() roll back on a memory store. The extension calls this class.

declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\Internal\QueueInternals;
use JobQueue\Queue;

/**
 * In production, `$queue->using($pdo)->push()` is a part of that connection's transaction. A test's queue is in memory,
 * so this class imitates that for InteractsWithJobs:
 *
 * 1. push() writes at once, under a new number, its label.
 * 2. Before each use of the queue, check() asks RollbackDetector which pushes were rolled back.
 * 3. The store undoes the writes with those labels.
 *
 * @internal
 */
final class MemoryTransactions
{
    /** The label of the push in progress, or 0. */
    public int $label = 0;

    /** @var array<int, true> its keys are the labels of the pushes that were rolled back */
    public array $rolledBack = [];

    private int $lastLabel = 0;
    private bool $isChecking = false;
    private readonly RollbackDetector $detector;

    public function __construct(private readonly Queue $queue)
    {
        $this->detector = new RollbackDetector();
    }

    /**
     * Calls a push method of the queue on behalf of the object that using() has returned.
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
        // Pushes can nest, for example if a listener pushes another job.
        $outerLabel = $this->label;
        $label = ++$this->lastLabel;
        $this->detector->watch($connection, $inTransaction, function () use ($label): void {
            QueueInternals::undoWrites($this->queue, $label);
            $this->rolledBack[$label] = true;
        });
        QueueInternals::labelWrites($this->queue, $label);
        $this->label = $label;
        try {
            // A direct call would apply this file's strict_types, and reject arguments that PHP otherwise converts.
            return (new \ReflectionMethod($this->queue, $method))->invokeArgs($this->queue, $arguments);
        } finally {
            QueueInternals::labelWrites($this->queue, $outerLabel);
            $this->label = $outerLabel;
        }
    }

    /** Undoes the pushes that have been rolled back. */
    public function check(): void
    {
        // The extension calls this before each use of the queue, which includes the uses by push() and by this method.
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
