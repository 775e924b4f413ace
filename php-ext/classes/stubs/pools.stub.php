<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Starts several named pools with one command (doc/guides/scaling.md). Use this class if each pool needs its own
 * Worker, and Worker::pools() otherwise.
 *
 * A pool has `queues` and any worker options, in camelCase or snake_case:
 * `['mail' => ['queues' => ['mail'], 'processes' => 2, 'max_processes' => 8]]`.
 *
 * @since 0.1
 */
final class Pools
{
    /** @implementation-alias JobQueue\Job::__construct */
    private function __construct() {}

    /**
     * Supervises the pools until they have ended, and returns the exit code.
     *
     * This process executes its own command line once per pool. In each of those processes, the same call only
     * invokes $run with that pool's name, queues and options, and returns its result. The options are in camelCase
     * and include `name`, so $run can end with `return $worker->run($queues, ...$options)`.
     *
     * @phpstan-param array<string, array<string, mixed>> $pools
     * @phpstan-param callable(string, list<string>, array<string, mixed>): int $run
     * @throws \ValueError a pool is invalid; nothing has been started
     * @throws \TypeError a value has the wrong type
     */
    public static function run(array $pools, callable $run): int {}

    /**
     * Validates the pools like run(), without starting them.
     *
     * @phpstan-param array<string, array<string, mixed>> $pools
     */
    public static function check(array $pools): void {}
}
