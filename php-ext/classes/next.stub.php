<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The $next callable that the worker passes to a middleware.
 *
 * @internal
 * @strict-properties
 * @not-serializable
 */
final class Next
{
    private function __construct() {}

    public function __invoke(?Job $job = null, mixed $payload = null): mixed {}
}
