<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The running step. Job::step() passes it to a function that has a required parameter, so that a long loop can continue
 * where an earlier run stopped.
 *
 * @strict-properties
 * @not-serializable
 * @since 0.1
 */
final class Step
{
    public readonly string $name;
    /** The value of the last checkpoint() in this or an earlier run, or null if there is none. */
    public readonly mixed $cursor;

    private function __construct() {}

    /**
     * Stores the cursor, which may be any value that a payload can contain. Each call is one write to the store.
     *
     * @throws Suspended the worker is stopping; the cursor is stored
     * @throws LeaseLost
     * @throws PayloadException
     * @throws \LogicException a database transaction is open, or the step has ended
     */
    public function checkpoint(mixed $cursor): void {}
}
