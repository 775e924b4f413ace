<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * A read-only snapshot of a stored job.
 *
 * @strict-properties
 * @not-serializable
 */
final class JobInfo
{
    public readonly string $id;
    public readonly string $name;
    public readonly string $queue;
    public readonly int $version;
    public readonly State $state;
    public readonly int $attempt;
    public readonly int $failures;
    public readonly int $crashes;
    public readonly int $releases;
    public readonly int $deliveries;
    public readonly int $stalls;
    public readonly int $priority;
    public readonly ?string $unique;
    public readonly mixed $payload;
    public readonly ?string $payloadError;
    /** @var array<string, string> */
    public readonly array $context;
    /** @var array<string, int|float|string|bool> the options given to push() */
    public readonly array $options;
    public readonly \DateTimeImmutable $enqueuedAt;
    public readonly ?\DateTimeImmutable $availableAt;
    public readonly ?\DateTimeImmutable $reservedUntil;
    public readonly ?string $reservedBy;
    public readonly ?\DateTimeImmutable $diedAt;
    public readonly ?string $reason;
    /** @var array{class: ?string, message: ?string, location: ?string, trace: ?string}|null */
    public readonly ?array $lastError;
    /** @var list<array{started: \DateTimeImmutable, ended: \DateTimeImmutable, worker: ?string, outcome: ?string, class: ?string, message: ?string, shared?: true}> */
    public readonly array $history;
    /** @var array{percent: float, note: ?string}|null */
    public readonly ?array $progress;
    public readonly mixed $result;
    /** The reason why the job's result could not be stored or decoded. */
    public readonly ?string $resultError;
    /** The end of the retention period of a done or dead job. */
    public readonly ?\DateTimeImmutable $keptUntil;
    /** Set by Queue::jobs() and dead(). Pass it as $after to get the following jobs, also in a later request. */
    public readonly ?string $cursor;

    private function __construct() {}
}
