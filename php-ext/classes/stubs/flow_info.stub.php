<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The status of a flow: a chain, batch or graph of jobs, which are called its members.
 *
 * @strict-properties
 */
final class FlowInfo
{
    public readonly string $id;
    /** "chain", "batch" or "graph"; "unknown" if the flow is or was unreadable */
    public readonly string $kind;
    /** The job name of the first member or, in a flow of child jobs, of their parent. */
    public readonly string $name;
    /** The queue of that job. */
    public readonly string $queue;
    /** "running", "done", "failed", "cancelled", "abandoned" or "unreadable" */
    public readonly string $state;
    /** pending + done + failed + skipped */
    public readonly int $total;
    /** Members that are running, waiting in a queue or waiting for other members. */
    public readonly int $pending;
    public readonly int $done;
    /** Members that are dead or were deleted. */
    public readonly int $failed;
    /** Members that never ran. This is 0 while the flow is running. */
    public readonly int $skipped;
    /** Members and callbacks that are dead and can be retried. */
    public readonly int $dead;
    /** The percentage of members that are not pending. */
    public readonly float $progress;
    public readonly \DateTimeImmutable $createdAt;
    /** Null while any member can still run. */
    public readonly ?\DateTimeImmutable $finishedAt;
    /** The job of the first member that failed, until it is retried. */
    public readonly ?string $failedJobId;
    /** The key of that member, or its position in a chain or batch. */
    public readonly ?string $failedKey;
    /** The name of that job, unless it was deleted before the flow noticed the failure. */
    public readonly ?string $failedName;
    /** The first kilobyte of its error, as "Class: message". */
    public readonly ?string $failedError;

    /** @implementation-alias JobQueue\Job::__construct */
    private function __construct() {}
}
