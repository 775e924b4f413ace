<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Payload;

/**
 * A job whose payload has been created, and that Queue has yet to push.
 *
 * @internal
 */
final class Dispatch
{
    /**
     * @param object|string $job the command, or the name of its handler
     * @param string $payload the envelope
     * @param array<mixed> $namedArguments the result of JobArguments::of()
     * @param \DateTimeInterface|\DateInterval|int|null $delay
     */
    public function __construct(
        public readonly mixed $job,
        public readonly string $payload,
        public readonly array $namedArguments,
        public readonly mixed $delay,
    ) {}
}
