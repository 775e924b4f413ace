<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The $next callable that the worker passes to a middleware.
 *
 * @strict-properties
 * @not-serializable
 */
final class Next
{
    /** @implementation-alias JobQueue\Job::__construct */
    private function __construct() {}

    /** Calls the remaining middleware and the handler, and returns their result. $payload replaces the payload if given. */
    public function __invoke(?Job $job = null, mixed $payload = null): mixed {}
}
