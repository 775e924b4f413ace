<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\InvalidStepValue;

/**
 * What step() returns if the step has succeeded but its result, such as a stream, cannot be stored.
 *
 * A job that ignores the result continues. Any use of the object throws: in the methods below, or in PHP itself if it
 * is used as an array, string or function.
 *
 * @implements \IteratorAggregate<never, never>
 *
 * @internal
 */
final class UnstoredResult implements \IteratorAggregate, \JsonSerializable
{
    /** @internal */
    public function __construct(private readonly string $step, private readonly string $cause) {}

    public function getIterator(): never
    {
        $this->refuse();
    }

    public function jsonSerialize(): never
    {
        $this->refuse();
    }

    /** @param array<mixed> $arguments */
    public function __call(string $name, array $arguments): never
    {
        $this->refuse();
    }

    public function __get(string $name): never
    {
        $this->refuse();
    }

    public function __isset(string $name): bool
    {
        $this->refuse();
    }

    private function refuse(): never
    {
        throw new InvalidStepValue("Step \"$this->step\" succeeded, but its result was not stored: $this->cause");
    }
}
