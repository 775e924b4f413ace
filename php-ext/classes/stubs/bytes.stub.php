<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Marks a payload string as binary data, even if it is valid UTF-8.
 *
 * @strict-properties
 */
final class Bytes implements \Stringable
{
    public readonly string $value;

    public function __construct(string $value) {}

    public function __toString(): string {}
}
