<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Declares the class of the elements of an array parameter, in the constructor of a job class or of
 * a value object: #[ArrayOf(Line::class)] array $lines. The worker rebuilds each element as that
 * class. Keys are preserved. On the function of a step, it describes the returned array.
 *
 * @strict-properties
 */
final class ArrayOf
{
    /** @var class-string */
    public readonly string $class;

    /** @phpstan-param class-string $class */
    public function __construct(string $class) {}
}
