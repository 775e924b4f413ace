<?php

/** @generate-class-entries */

namespace JobQueue;

/** Implemented by all jobqueue exceptions. Invalid arguments throw \ValueError or \TypeError instead. */
interface ExceptionInterface extends \Throwable
{
}

/**
 * Implement this on an exception to fail the job permanently, without retries, when a handler throws it.
 */
interface NotRetryable
{
}

/** The base class of jobqueue exceptions. */
class QueueException extends \RuntimeException implements ExceptionInterface
{
    /** A stable, machine-readable error code. */
    public string $errorCode = "queue";
    protected bool $retryable = false;

    /** Returns whether the same call may succeed later. */
    public function isRetryable(): bool {}
}

/** The store (the database that holds the queues) could not be reached, failed, or did not respond in time. */
final class StoreException extends QueueException
{
}

/** The store's reply was lost, so the job with this id may or may not have been stored. */
final class OutcomeUnknown extends QueueException
{
    public string $id = "";
}

/** The id or unique key is in use by the job named in $id. */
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

/**
 * The condition in the guard option of a push was not met, so the job was not stored.
 *
 * @experimental
 */
final class GuardFailed extends QueueException
{
}

/**
 * Queue::pushMany() could not push every job. The jobs that it has accepted remain stored. getPrevious() is the first
 * rejection, or the store's failure if that has ended the call early.
 *
 * @since 0.2
 */
final class PushIncomplete extends QueueException
{
    /**
     * The id or exception of each job, in input order. If the store fails, the rest of an array get that exception. The
     * rest of a generator is not read, and has no results.
     * @phpstan-var list<string|\Throwable>
     */
    public array $results = [];
}

/**
 * The job that Queue::wait() waited for is dead: it failed permanently or was cancelled. For a flow, $reason is its state and
 * $info is null.
 */
final class JobDead extends QueueException
{
    public string $id = "";
    public string $reason = "";
    public ?JobInfo $info = null;
}

/**
 * An action, such as a retry by filter, took effect only in part. It changed $affected jobs and
 * left $skipped. The message gives the reason and the remedy.
 */
final class ActionIncomplete extends QueueException
{
    public int $affected = 0;
    public int $skipped = 0;
    /**
     * Why each of the first 1000 jobs was skipped, by id. "duplicate" means that another job has its unique key.
     * @phpstan-var array<array-key, 'not_found'|'wrong_state'|'duplicate'|'pending_undos'|'undone'|'refused'>
     */
    public array $reasons = [];
}

/** Queue::wait() timed out before the job finished. */
final class WaitTimeout extends QueueException
{
    public string $id = "";
}

/** This attempt no longer owns the job, so the store rejected the operation. */
final class LeaseLost extends QueueException
{
}

/** A payload or result cannot be encoded or decoded. $path locates the value, for example "payload.user.callback". */
final class PayloadException extends QueueException
{
    public string $path = "";
}

/** A job, flow or other object does not exist. For a job or flow, $ids has its id. */
final class NotFound extends QueueException
{
    /** @var list<string> */
    public array $ids = [];
}

/** Thrown in a handler that exceeds its timeout. If the handler keeps running, its child process is killed. */
final class JobTimeout extends QueueException
{
}

/** Thrown in a handler when its job is cancelled, or when the worker stops and cannot wait for it. */
final class JobStop extends QueueException
{
}

/** The error of a job that left a database transaction open. The transaction was rolled back. */
final class UncommittedTransaction extends QueueException implements NotRetryable
{
    /** @param string $connection the connection's name, for the message */
    public function __construct(string $connection) {}
}

/** The last stored error of a dead job. It is passed to the handler's `failed` callback and is never thrown. */
final class RecordedException extends QueueException
{
    /** The original exception class, or null if the process crashed or was killed. */
    public readonly ?string $className;
    /** "file:line" */
    public readonly ?string $location;
    /** The stack trace of the original exception, without argument values. */
    public readonly ?string $recordedTrace;

    /**
     * Gives an exception the file, line and trace of a stored error, so that logs and error trackers show where the
     * job was. Returns the exception, which is unchanged if the error has no trace.
     *
     * @template T of \Throwable
     * @phpstan-param T $exception
     * @phpstan-param array<string, mixed>|null $error JobInfo::$lastError, or an event's data
     * @phpstan-return T
     */
    public static function applyTrace(\Throwable $exception, ?array $error): \Throwable {}
}

/** Throw this in a handler to fail the attempt and retry after $seconds instead of the backoff. */
class RetryAfter extends QueueException
{
    public readonly int|float $seconds;

    public function __construct(\DateInterval|int|float $seconds, string $message = "", ?\Throwable $previous = null) {}
}

/** A result or cursor cannot be stored. A step with such a result has succeeded, and does not run again. */
final class InvalidStepValue extends QueueException implements NotRetryable
{
}

/** The ciphertext of a Secret is malformed or was changed. */
final class InvalidSecret extends QueueException implements NotRetryable
{
}

/**
 * A step, a wait or a child job has failed for good. The failure is stored, so every run gets it. If the handler does
 * not catch it, the job gives up: its pending undos run, and it becomes dead without a retry.
 */
class StepException extends QueueException implements NotRetryable
{
}

/** No signal arrived within the timeout of Job::waitFor(). The timeout is stored, so a retry could not succeed. */
final class SignalTimedOut extends StepException
{
}

/**
 * A step has failed permanently. It has the message and code of the original exception. That
 * exception itself is not available, because every run must see the same failure.
 */
final class StepFailed extends StepException
{
    /** The name of the step. */
    public readonly string $step;
    /**
     * The class of the original exception. Use is_a($e->errorClass, X::class, true) to test it. If the last try was
     * interrupted, this is the outcome of that run, such as "timed_out" or "crashed".
     */
    public readonly string $errorClass;
    /** Where the original exception was thrown. */
    public readonly ?string $location;
    /** The stack trace of the original exception, without argument values. */
    public readonly ?string $recordedTrace;

    /** A step's function can throw this to fail with $original and without further tries. */
    public function __construct(string $step, \Throwable $original) {}
}

/** A child job of Job::call() or callAll() did not succeed. The message, $id and $reason describe the first such child job. */
final class ChildFailed extends StepException
{
    public string $id = "";
    /** attempts_exhausted, cancelled, expired, call_timed_out, ... */
    public string $reason = "";
    /** @var array<array-key, mixed> the results of the child jobs that succeeded, by key */
    public array $results = [];
    /** @var array<array-key, string> the error messages of the other child jobs, by key */
    public array $errors = [];
}

/**
 * Ends a job whose last undo has run. Listeners and frameworks get it; the handler never does. It has the message of
 * the error for which the job gave up.
 */
final class JobUndone extends QueueException implements NotRetryable
{
    /** The reason of the dead job, such as "cancelled". */
    public string $reason = "";
    /** As in StepFailed. It is empty if the job did not give up for an exception. */
    public string $errorClass = "";
    /** Whether the job has been dead before: it was cancelled as a dead job, or retried after an undo had failed. */
    public bool $wasDead = false;
}

/**
 * Ends a job whose undos remain pending, because one has failed for good or the handler did not reach its step.
 * Listeners and frameworks get it; the handler never does.
 */
final class UndoFailed extends QueueException implements NotRetryable
{
}
