<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The argument passed to listeners. $job is set for job events, and $data holds event-specific
 * values. The events are listed in doc/guides/workers.md.
 *
 * @strict-properties
 * @not-serializable
 */
final class Event
{
    /** For example "job.processed". */
    public readonly string $name;
    public readonly ?Job $job;
    /** The queue that the event concerns, if any. */
    public readonly ?string $queue;
    /** The connection's name, or "default". */
    public readonly string $connection;
    /** @var array<string, mixed> */
    public readonly array $data;

    /** @implementation-alias JobQueue\Job::__construct */
    private function __construct() {}
}
