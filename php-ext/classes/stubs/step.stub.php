<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The running step or undo. Job::step() passes it to a function that has a required parameter.
 *
 * @strict-properties
 * @not-serializable
 * @since 0.1
 */
class Step
{
    public readonly string $name;
    /** The value of the last checkpoint() in this or an earlier run, or null if there is none. */
    public readonly mixed $cursor;
    /** The failed tries of this step since its cursor last changed. */
    public readonly int $failures;
    /**
     * The idempotency key, a UUID. The step and its undo have the same key in every try and after every retry of the job.
     * It changes only when the step runs again after it has been undone.
     */
    public readonly string $key;
    /** In an undo, the result of its step. It is null if none was stored, as when the step has failed. */
    public readonly mixed $result;

    /** Creates a step that stores nothing, for calling a step's function without a worker. The default key is unique. */
    public function __construct(string $name, mixed $cursor = null, int $failures = 0, ?string $key = null, mixed $result = null) {}

    /**
     * Stores the cursor, which may consist of scalars, arrays and DateTimeImmutable. Each call is one write to the store.
     * If the worker is stopping, the job is then suspended.
     *
     * @throws LeaseLost
     * @throws PayloadException
     * @throws UncommittedTransaction a database transaction is open
     * @throws \LogicException the step has ended
     */
    public function checkpoint(mixed $cursor): void {}

    /**
     * Publishes the whole partial result so far, which Queue::preview() returns until this try of the step ends. It
     * renews neither the tries nor the timeout, and does not suspend the job if the worker is stopping.
     *
     * A preview that comes within 100 ms of the last one is dropped. So is one that cannot be stored, for example because
     * it exceeds max_payload. That throws nothing, but is logged once per try.
     *
     * @param mixed $value any value that a payload can contain
     */
    public function preview(mixed $value): void {}
}
