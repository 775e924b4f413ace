<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Job counts and metrics of one queue.
 *
 * $oldestReadyAge is in seconds, or null if no job is ready. A $capacity of 0 means unlimited.
 * $perMinute lists the minutes with activity, oldest first. Its "runs" entry is a histogram of run
 * times: "upTo" is a bucket's upper bound in seconds, or null for the last bucket.
 *
 * @strict-properties
 */
final class Stats implements \JsonSerializable
{
    public readonly string $queue;
    public readonly int $ready;
    public readonly int $delayed;
    public readonly int $reserved;
    public readonly int $dead;
    public readonly bool $paused;
    public readonly int $backlog;
    public readonly ?float $oldestReadyAge;
    public readonly int $capacity;
    /** @var list<array{at: \DateTimeImmutable, pushed: int, done: int, failed: int, retried: int, crashed: int, released: int, timedOut: int, runs: list<array{upTo: ?float, count: int}>}> */
    public readonly array $perMinute;

    private function __construct() {}

    /**
     * @return array
     * @phpstan-return array<string, mixed>
     */
    public function jsonSerialize(): array {}
}
