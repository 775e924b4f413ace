<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * An integer represented as a string, for payload values above PHP_INT_MAX.
 *
 * @strict-properties
 */
final class BigInt implements \Stringable
{
    /** The decimal digits, with an optional minus sign. */
    public readonly string $value;

    /** @throws \ValueError the string is not a decimal integer, or has spaces or leading zeros */
    public function __construct(int|string $value) {}

    /** @implementation-alias JobQueue\Bytes::__toString */
    public function __toString(): string {}
}
