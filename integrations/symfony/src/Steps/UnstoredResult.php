<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\InvalidStepValue;

/**
 * Replaces a result that cannot be stored, so that a job that ignores the result continues. Using it throws: here, or
 * in PHP itself if it is used as an array, string or function.
 *
 * @implements \IteratorAggregate<never, never>
 */
final class UnstoredResult implements \IteratorAggregate, \JsonSerializable
{
    /** @internal */
    public function __construct(private readonly string $step, private readonly string $cause) {}

    public function getIterator(): never
    {
        throw new InvalidStepValue("Step \"$this->step\" succeeded, but its result was not stored: $this->cause");
    }

    public function jsonSerialize(): never
    {
        $this->getIterator();
    }

    /** @param array<mixed> $arguments */
    public function __call(string $name, array $arguments): never
    {
        $this->getIterator();
    }

    public function __get(string $name): never
    {
        $this->getIterator();
    }

    public function __isset(string $name): bool
    {
        $this->getIterator();
    }
}
