<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use JobQueue\Job as Native;
use JobQueue\JobInfo;

/**
 * Builds and reads the payload that the store has for a Laravel job:
 *
 *     $arguments    the named arguments, which operators see and select by
 *     envelope      Laravel's own payload, a JSON string
 *
 * @internal
 */
final class Payload
{
    /** @return array<string, mixed> */
    public static function build(string $envelope): array
    {
        return ['$arguments' => new \stdClass(), 'envelope' => $envelope];
    }

    /** Returns null for a job that Laravel did not push. */
    public static function envelopeOf(Native|JobInfo|null $job): ?string
    {
        $envelope = is_array($job?->payload) ? $job->payload['envelope'] ?? null : null;

        return is_string($envelope) ? $envelope : null;
    }
}
