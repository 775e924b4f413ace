<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * For framework adapters: finds the named arguments of a job, which they store as "$arguments" in its payload.
 *
 * @internal
 * @strict-properties
 * @not-serializable
 */
final class Arguments
{
    /**
     * Returns the scalars, enums, dates, Stringable ids and lists of these among the properties of an object or the
     * entries of an array. The result has at most 32 entries and 32 elements per list, and is valid as JSON. A string
     * of more than 128 bytes is cut. The scalars in an associative array come last, and are named "property.key".
     *
     * If a constructor of the object has a #[\SensitiveParameter], only the properties that are named after its other
     * parameters count, because the rest may have been derived from it.
     *
     * @phpstan-param object|array<mixed> $source
     * @phpstan-param array<string, mixed> $ignored its keys are the names to omit
     * @phpstan-param (\Closure(object): mixed)|null $convert returns what stands for any other object, or null
     * @phpstan-param bool $asSerialized whether __serialize() or __sleep() is called to select the properties
     * @phpstan-return array<scalar|list<scalar|null>|null>
     */
    public static function of(
        object|array $source,
        array $ignored = [],
        ?\Closure $convert = null,
        bool $asSerialized = true,
    ): array {}

    /**
     * Returns whether the constructor of the class, or of an ancestor, has a #[\SensitiveParameter].
     *
     * @phpstan-param class-string $class
     */
    public static function isSensitiveClass(string $class): bool {}

    /** Returns whether the value is or refers to an object of such a class. Runs no code of the application. */
    public static function containsSensitive(mixed $value): bool {}

    /**
     * Finds such objects in the value. The strings in their properties that are named after a sensitive parameter are
     * then masked in the job's stored error and log.
     */
    public static function maskSensitive(Job $job, mixed $value): void {}
}
