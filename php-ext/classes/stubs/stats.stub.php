<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Job counts and metrics of one queue.
 *
 * $oldestReadyAge is in seconds, or null if no job is ready. A $capacity of 0 means unlimited.
 * $perMinute lists the minutes with activity, oldest first. Its "runs" entry is a histogram of run
 * times: "upTo" is a bucket's upper bound in seconds, or null for the last bucket.
 * "failed" counts failed attempts, whether or not they were retried. "retried" counts the retries
 * scheduled after a failure or crash. "released" counts the jobs that their handler returned to the
 * queue with release(). "crashed" counts the attempts whose process died.
 *
 * @strict-properties
 */
final class Stats implements \JsonSerializable
{
    public readonly string $queue;
    /** Jobs that can run now. */
    public readonly int $ready;
    /** Jobs that wait for a delay or a retry backoff. */
    public readonly int $delayed;
    /** Jobs that wait for a concurrency slot, a rate limit or their group's turn. */
    public readonly int $blocked;
    /** Jobs that a worker has reserved, including running ones. */
    public readonly int $reserved;
    /** Jobs that failed permanently. */
    public readonly int $dead;
    /** Jobs that were cancelled. $dead does not include them. */
    public readonly int $cancelled;
    /** The ready, delayed and blocked jobs that wait after a failed attempt. */
    public readonly int $retrying;
    /** Whether this queue, or the whole store, is paused. */
    public readonly bool $paused;
    /** ready + delayed + blocked + reserved */
    public readonly int $backlog;
    public readonly ?float $oldestReadyAge;
    public readonly int $capacity;
    /** @var list<array{at: \DateTimeImmutable, pushed: int, done: int, failed: int, retried: int, crashed: int, released: int, timedOut: int, handedOver: int, throttled: int, runs: list<array{upTo: ?float, count: int}>}> */
    public readonly array $perMinute;

    /** @implementation-alias JobQueue\Job::__construct */
    private function __construct() {}

    /**
     * Returns the properties with snake_case keys and RFC 3339 times.
     *
     * @return array
     * @phpstan-return array<string, mixed>
     */
    public function jsonSerialize(): array {}
}
