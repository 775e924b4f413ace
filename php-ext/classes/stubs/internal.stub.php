<?php

/** @generate-class-entries */

namespace JobQueue\Internal;

/**
 * The operations on a Queue that only framework adapters and test helpers need.
 *
 * @internal
 */
final class QueueInternals
{
    /**
     * Whether the queue $name is paused, individually or globally. Unlike Queue::stats(), this counts no jobs.
     * @implementation-alias jobqueue_administer
     */
    public static function isPaused(\JobQueue\Queue $queue, string $name): bool {}

    /**
     * Builds a DSN from user, password, host, port, path and options, without those that are null or "". See
     * jobq_dsn_build() in jobqueue/sys/dsn.h.
     *
     * @phpstan-param array<string, mixed> $settings
     */
    public static function buildDsn(string $scheme, #[\SensitiveParameter] array $settings): string {}

    /**
     * Returns whether the store is in the SQL database that $dsn names, which is a DSN as for new Queue(). It compares
     * the driver, host, port and database name, or the SQLite file, and does not connect.
     */
    public static function usesDatabase(\JobQueue\Queue $queue, #[\SensitiveParameter] string $dsn): bool {}

    /**
     * Declares that the store was derived from the current settings of $connection, the argument of the next using().
     * That view then needs no second connection. See jobq_view_set_derived() in jobqueue/sys/view.h.
     */
    public static function setSourceConnection(\JobQueue\Queue $queue, object $connection): void {}

    /**
     * Whether the store supports releaseHolds(). This does not connect.
     *
     * @implementation-alias jobqueue_administer
     */
    public static function canHold(\JobQueue\Queue $queue): bool {}

    /**
     * Returns an id as a push to the queue $name would generate it.
     *
     * @implementation-alias jobqueue_administer
     */
    public static function newJobId(\JobQueue\Queue $queue, string $name): string {}

    /**
     * Gives held jobs of the queue $name their own delays. See jobq_queue_release_holds() in jobqueue/sys/holds.h.
     *
     * @param array $holds for each job in turn: its id, and its hold, own delay and maxWait (or 0) in milliseconds
     * @phpstan-param list<string|int> $holds
     */
    public static function releaseHolds(\JobQueue\Queue $queue, string $name, array $holds): void {}

    /**
     * For a framework's cancelled batch: makes every retry skip the jobs with the tag "batch:$id" and report $reason
     * (up to 255 bytes). Null allows retries again.
     *
     * @implementation-alias jobqueue_administer
     */
    public static function refuseBatchRetries(\JobQueue\Queue $queue, string $id, ?string $reason = null): void {}

    /**
     * Whether the store limits the size of a framework's dead jobs (rule F15). This does not connect.
     *
     * @implementation-alias jobqueue_administer
     */
    public static function hasDeadBudget(\JobQueue\Queue $store): bool {}

    /**
     * If a check of that budget is due, returns the ids of the dead jobs beyond it.
     *
     * @param string|null $queue the queue in which a job has just failed, or null when a worker starts
     * @param string $prefix of the names of the framework's jobs
     * @param float $keepDead only jobs that are kept for this many seconds count; 0 is for ever
     * @phpstan-param list<string>|null $queues
     * @phpstan-param list<string>|null $names
     * @phpstan-return list<string>
     * @implementation-alias jobqueue_administer
     */
    public static function findExcessDeadJobs(\JobQueue\Queue $store, ?string $queue, string $prefix, ?array $queues, ?array $names = null, float $keepDead = 0): array {}

    /**
     * Deletes such jobs and their failure hooks without calling the deletion listener. Returns their number.
     *
     * @phpstan-param list<string> $ids
     * @implementation-alias jobqueue_administer
     */
    public static function discardDeadJobs(\JobQueue\Queue $store, array $ids): int {}

    /**
     * Makes each delete() and clear() through $queue call $listener with a list<JobInfo> of the deleted jobs, in batches.
     * An exception stops the action, which fails with its message. Null removes the listener.
     */
    public static function setDeletionListener(\JobQueue\Queue $queue, ?\Closure $listener): void {}

    /**
     * Starts the list of the limits that a worker or reserve() on $store keeps stored (rule U11).
     *
     * @param string $note says where they come from, and tells them from those of another framework
     * @implementation-alias jobqueue_administer
     */
    public static function beginLimits(\JobQueue\Queue $store, string $note): void {}

    /**
     * Validates a limit like Queue::limit() and adds it to that list, without calling the store.
     *
     * @param mixed $options those of Queue::limit()
     * @implementation-alias jobqueue_administer
     */
    public static function declareLimit(\JobQueue\Queue $store, string $queue, ?string $group = null, ?string $name = null, ?string $tag = null, ?string $arg = null, ?string $note = null, mixed ...$options): void {}

    /**
     * For tests: moves the clock of a memory: store forward, so that delays, backoffs, deadlines and
     * retention periods elapse. Leases, handler timeouts and PHP's own clock are not affected.
     *
     * @throws \JobQueue\QueueException the store is not memory:
     * @implementation-alias jobqueue_administer
     */
    public static function advanceTime(\JobQueue\Queue $queue, \DateInterval|int|float $seconds): void {}

    /**
     * For test helpers: gives the following writes to a memory: store a label, or none if it is 0.
     *
     * @implementation-alias jobqueue_administer
     */
    public static function labelWrites(\JobQueue\Queue $queue, int $label): void {}

    /**
     * For test helpers: reverts the pushes, flows and signals that have this label.
     *
     * @implementation-alias jobqueue_administer
     */
    public static function undoWrites(\JobQueue\Queue $queue, int $label): void {}

    /**
     * For Testing\InteractsWithJobs: makes every Queue object act as $queue, until it is called with null.
     * wait() then calls $runJobs instead of waiting. $transactions is a Testing\MemoryTransactions: its check()
     * precedes each use of the queue, and its push() replaces the push methods of views.
     */
    public static function replaceAll(?\JobQueue\Queue $queue, ?\Closure $runJobs = null, ?object $transactions = null): void {}
}

/**
 * The operations on a Job with which a framework adapter applies its own rules for retries, timeouts and steps.
 *
 * @internal
 */
final class JobInternals
{
    /**
     * For a framework that retries a changed message: makes the following release() replace the job's payload, and
     * those of the options priority, group, tags, timeout and sensitive that are given.
     *
     * @param array $item as for Queue::pushMany()
     * @phpstan-param array<mixed> $item
     * @throws \JobQueue\PayloadException the payload cannot be stored
     */
    public static function revise(\JobQueue\Job $job, array $item): void {}

    /** Like Job::throttle(), but pauses no other job. It is for a framework whose middleware delays the job. */
    public static function postpone(\JobQueue\Job $job, float $delay): void {}

    /**
     * Records this attempt as a timeout, for a framework that has its own retry rules and failure callbacks. Call it just
     * before fail(), delete(), or release() with an error. After fail(), the reason is `timed_out`, and no failure hook runs.
     */
    public static function markTimedOut(\JobQueue\Job $job): void {}

    /**
     * Like markTimedOut(), for a delivery that only lets the framework react to earlier attempts. It uses no try, and
     * appears in neither the history nor the metrics. If the previous attempt timed out, crashed or exited, fail() gives
     * the job that attempt's reason and error.
     */
    public static function markNotAttempted(\JobQueue\Job $job): void {}

    /**
     * Makes a following fail() keep the job for $days instead of keepDead, unless it is cancelled, is in a flow, or has
     * steps.
     */
    public static function expireIfDead(\JobQueue\Job $job, int $days): void {}

    /**
     * Stores a mark that says that the job is done, in case the worker dies before the handler ends. Call delete() next.
     *
     * @throws \JobQueue\QueueException as when a step cannot be stored
     */
    public static function storeDoneMark(\JobQueue\Job $job): void {}

    /** Whether an earlier run has stored that mark since the job's last manual retry. */
    public static function hasDoneMark(\JobQueue\Job $job): bool {}

    /**
     * Sets a callback that runs when the handler is interrupted, before the exception is thrown and so before any catch or
     * finally block. Its first argument is true for a timeout and false for a hard cancel or a shutdown that cannot wait
     * any longer. The second says where the handler is, for RecordedException::applyTrace().
     *
     * The callback must finish within the timeoutGrace option, and may call release(), fail() or delete() to
     * choose the job's outcome.
     *
     * In a worker with child processes, the callback may kill its own process to keep catch and finally blocks from
     * running. That does not count as a crash: the job keeps the outcome that the callback chose, or else counts as
     * timed out or stopped.
     *
     * @phpstan-param callable(bool, array{location: string, trace: string}): mixed $callback
     * @throws \LogicException outside a handler
     */
    public static function onInterrupt(\JobQueue\Job $job, callable $callback): void {}

    /** Counts the timeout from now, for a handler that gives each part of its work the full time. */
    public static function resetTimeout(\JobQueue\Job $job): void {}

    /**
     * Replaces the secrets that were revealed during this attempt by "***", as in the job's stored error and log. Use
     * it for text that you store elsewhere, and only until the attempt has ended.
     */
    public static function mask(\JobQueue\Job $job, #[\SensitiveParameter] string $text): string {}

    /**
     * Stores "(hidden)" as the message of each exception of this attempt and its steps.
     */
    public static function hideExceptionMessages(\JobQueue\Job $job): void {}

    /**
     * Returns the result of $function, or null if a step ends the run inside it. Use Job::isSuspended() to tell them apart.
     * A worker does this around its middleware and handler. Elsewhere, a suspension throws \LogicException.
     *
     * @template T
     * @phpstan-param callable(): T $function
     * @phpstan-return T|null
     */
    public static function untilSuspended(\JobQueue\Job $job, callable $function): mixed {}

    /**
     * Sets a callback that may throw to refuse a step, for frameworks that track their own transactions. It is called with
     * the step's name before each step and checkpoint, and before a step's result is stored.
     *
     * The extension itself checks only the connections that were passed to Worker::addConnection().
     *
     * @phpstan-param callable(string): mixed $guard
     */
    public static function guardSteps(\JobQueue\Job $job, callable $guard): void {}

    /**
     * For a framework that must not report a failure before the undos have run. If some are pending, and the job is not
     * being undone already, this suspends the job with $error as the cause and returns true.
     */
    public static function suspendToUndo(\JobQueue\Job $job, \Throwable $error): bool {}

    /** Returns how a step has ended this run, as text for a log, such as `step "charge" was undone`. */
    public static function stepDetail(\JobQueue\Job $job): ?string {}

    /**
     * Call this when the handler has returned or was suspended. After an exception the job no longer
     * counts as suspended, and becomes dead however it is settled. It can also suspend the job, to undo a step whose
     * failure the handler has caught.
     *
     * @throws \JobQueue\JobUndone
     * @throws \JobQueue\UndoFailed
     */
    public static function checkUndos(\JobQueue\Job $job): void {}
}

/**
 * What framework adapters need to retry a step by their own rules, and to encrypt its values.
 *
 * @internal
 */
final class StepInternals
{
    /** Replaces `tries` for the exception that the function is about to throw, as a framework's rules require. */
    public static function setTries(\JobQueue\Step $step, int $tries): void {}

    /** Like Step::preview(), but calls $value for the value only if a preview is due. Its exceptions drop the preview. */
    public static function previewLazily(\JobQueue\Step $step, callable $value): void {}

    /** Returns the bytes of a result, cursor or signal, for an adapter that encrypts them. */
    public static function encode(mixed $value): string {}

    /** Reverses encode(). */
    public static function decode(string $bytes): mixed {}
}

/**
 * What framework adapters need to implement their worker commands.
 *
 * @internal
 */
final class WorkerInternals
{
    /**
     * Makes this process back off as if a `looping` listener had thrown $cause. A listener of
     * `child.started` must also throw it. Returns true once per outage in the whole worker, for reporting it.
     */
    public static function backOff(\JobQueue\Worker $worker, \Throwable $cause): bool {}

    /**
     * Implements --reload, and returns the exit code.
     *
     * This process executes its own command line, and again after each change of a file. In those processes, the same
     * call only invokes $run, which starts a worker or pools, and returns its result.
     *
     * @phpstan-param list<string> $paths files and directories to watch besides the included files; they need not exist
     * @phpstan-param list<string> $ignored the resolved paths of directories with generated files, which are not watched
     * @phpstan-param callable(): int $run
     */
    public static function watch(array $paths, array $ignored, callable $run): int {}

    /**
     * Returns the seconds of a duration such as "90" or "1h30m".
     *
     * @throws \ValueError if it is malformed; the message names $option
     */
    public static function parseDuration(string $option, string $value): float {}
}

/**
 * For framework adapters: finds the named arguments of a job, which they store as "$arguments" in its payload.
 *
 * @internal
 * @strict-properties
 * @not-serializable
 */
final class Arguments
{
    /**
     * Returns the scalars, enums, dates, Stringable ids and lists of these among the properties of an object or the
     * entries of an array. An associative array is reduced to such values. The push flattens and cuts them.
     *
     * If a constructor of the object has a #[\SensitiveParameter], only the properties that are named after its other
     * parameters count, because the rest may have been derived from it.
     *
     * @phpstan-param object|array<mixed> $source
     * @phpstan-param array<string, mixed> $ignored its keys are the names to omit
     * @phpstan-param (\Closure(object): mixed)|null $convert returns what stands for any other object, or null
     * @phpstan-param bool $asSerialized whether __serialize() or __sleep() is called to select the properties
     * @phpstan-return array<mixed>
     */
    public static function of(
        object|array $source,
        array $ignored = [],
        ?\Closure $convert = null,
        bool $asSerialized = true,
    ): array {}

    /**
     * Returns whether the constructor of the class, or of an ancestor, has a #[\SensitiveParameter].
     *
     * @phpstan-param class-string $class
     */
    public static function isSensitiveClass(string $class): bool {}

    /** Returns whether the value is or refers to an object of such a class. Runs no code of the application. */
    public static function containsSensitive(mixed $value): bool {}

    /**
     * Finds such objects in the value. The strings in their properties that are named after a sensitive parameter are
     * then masked in the job's stored error and log.
     */
    public static function maskSensitive(\JobQueue\Job $job, mixed $value): void {}
}
