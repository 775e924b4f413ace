<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Lets a class choose how it is stored when it is a constructor argument of a job class. Without
 * this interface, an object is stored as a map of its constructor parameters.
 *
 * The worker calls fromPayload() on the class that the parameter declares. If that is a base class,
 * its fromPayload() can select a subclass.
 */
interface PayloadValue
{
    /** Returns the value to store, which can be anything that Queue::push() accepts as a payload. */
    public function toPayload(): mixed;

    /**
     * Rebuilds the object. Any producer may have written $value, so validate it. An exception fails
     * the attempt, like an exception from the handler.
     */
    public static function fromPayload(mixed $value): static;
}
