<?php

/** @generate-class-entries */

namespace JobQueue;

interface ExceptionInterface extends \Throwable
{
}

/**
 * Implement this on an exception to make the job dead, without retries, when a handler throws it.
 */
interface NotRetryable
{
}

class QueueException extends \RuntimeException implements ExceptionInterface
{
    /** A stable, machine-readable error code. */
    public string $errorCode = "queue";
    protected bool $retryable = false;

    /** Returns whether the same call may succeed later. */
    public function isRetryable(): bool {}
}

final class StoreException extends QueueException
{
}

final class OutcomeUnknown extends QueueException
{
    public string $id = "";
}

final class DuplicateJob extends QueueException
{
    public string $id = "";
}

/** The queue has reached its capacity. */
final class QueueFull extends QueueException
{
    public string $queue = "";
    public int $capacity = 0;
}

/** The guard condition of a push was not met, so the job was not stored. */
final class GuardFailed extends QueueException
{
}

/** The job that Queue::wait() waited for is dead. */
final class JobDead extends QueueException
{
    public string $id = "";
    public string $reason = "";
    public ?JobInfo $info = null;
}

/** Queue::wait() timed out before the job finished. */
final class WaitTimeout extends QueueException
{
    public string $id = "";
}

final class LeaseLost extends QueueException
{
}

final class PayloadException extends QueueException
{
    public string $path = "";
}

final class NotFound extends QueueException
{
    /** @var list<string> */
    public array $ids = [];
}

final class JobTimeout extends QueueException
{
}

final class JobStop extends QueueException
{
}

/** The last stored error of a dead job. It is passed to the failure hook and is never thrown. */
final class RecordedException extends QueueException
{
    /** The original exception class, or null if the process crashed or was killed. */
    public readonly ?string $className;
    /** "file:line" */
    public readonly ?string $location;
    public readonly ?string $recordedTrace;
}

class RetryAfter extends QueueException
{
    public readonly int|float $seconds;

    public function __construct(int|float $seconds, string $message = "", ?\Throwable $previous = null) {}
}
