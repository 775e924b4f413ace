<?php

// Made by tools/gen-arginfo from php-ext/classes/*.stub.php: for IDEs, PHPStan and Psalm, never to be included.

namespace JobQueue;

/**
 * Marks a class as a job. Its constructor parameters form the payload and are read from the
 * properties with the same names. The job is stored under $name; the class name is never stored.
 * $unique names the parameter whose value forms the unique key NAME:VALUE.
 *
 * queue, priority, delay, expires and version are fixed when the job is pushed. tries, timeout and
 * backoff are read when it runs.
 *
 * @strict-properties
 */
#[\Attribute(\Attribute::TARGET_CLASS)]
final class AsJob
{
    public readonly string $name;
    public readonly ?string $queue;
    public readonly ?int $tries;
    public readonly int|float|null $timeout;
    /** @var int|float|list<int|float>|string|null */
    public readonly int|float|array|string|null $backoff;
    public readonly ?int $priority;
    public readonly int|float|null $delay;
    public readonly int|float|string|null $expires;
    public readonly int $version;
    public readonly ?string $unique;

    /** @phpstan-param int|float|non-empty-list<int|float>|string|null $backoff */
    public function __construct(string $name, ?string $queue = null, ?int $tries = null, int|float|null $timeout = null, int|float|array|string|null $backoff = null, ?int $priority = null, int|float|null $delay = null, int|float|string|null $expires = null, int $version = 1, ?string $unique = null) {}
}

/**
 * An integer represented as a string, for payload values above PHP_INT_MAX.
 *
 * @strict-properties
 */
final class BigInt implements \Stringable
{
    public readonly string $value;

    public function __construct(int|string $value) {}

    public function __toString(): string {}
}

/**
 * Marks a payload string as binary data, even if it is valid UTF-8.
 *
 * @strict-properties
 */
final class Bytes implements \Stringable
{
    public readonly string $value;

    public function __construct(string $value) {}

    public function __toString(): string {}
}

/** The command line: `exit(JobQueue\Console::run($argv, $worker));` */
final class Console
{
    private function __construct() {}

    /**
     * Runs one command of the jobqueue console (work, push, stats ...) and returns its exit code.
     *
     * @phpstan-param list<string> $argv
     * @param Worker|null $worker the worker for the `work` command; if null, that command needs --bootstrap
     */
    public static function run(#[\SensitiveParameter] array $argv, ?Worker $worker = null): int {}
}

/**
 * The argument passed to listeners. $job is set for job events, and $data holds event-specific
 * values. The events are listed in doc/reference/behaviour.md.
 *
 * @strict-properties
 * @not-serializable
 */
final class Event
{
    public readonly string $name;
    public readonly ?Job $job;
    public readonly ?string $queue;
    public readonly string $connection;
    /** @var array<string, mixed> */
    public readonly array $data;

    private function __construct() {}
}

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

/**
 * A reserved job, passed to a handler or returned by Queue::reserve().
 *
 * In a handler, release(), fail() and delete() take effect when the handler ends. After
 * Queue::reserve() they take effect immediately. Only one of them may be called; a second call
 * throws \LogicException.
 *
 * @strict-properties
 * @not-serializable
 * @since 0.1
 */
final class Job
{
    public readonly string $id;
    public readonly string $name;
    public readonly string $queue;
    public readonly int $version;
    /** The number of this attempt: failures + crashes + 1. */
    public readonly int $attempt;
    public readonly int $failures;
    public readonly int $crashes;
    public readonly int $releases;
    public readonly int $deliveries;
    public readonly int $stalls;
    /** Increases with each delivery of this job. Not comparable between jobs. */
    public readonly int $fence;
    public readonly mixed $payload;
    /** @var array<string, string> */
    public readonly array $context;
    public readonly \DateTimeImmutable $enqueuedAt;

    private function __construct() {}

    /** Returns the job to the queue after $delay seconds without using up a try. */
    public function release(int|float $delay = 0): void {}

    /** Marks the job as dead without retrying it, and stores $reason as its last error. */
    public function fail(string|\Throwable $reason): void {}

    /** Marks the job as done, even if the handler throws afterwards. */
    public function delete(): void {}

    /**
     * Registers a cleanup that runs after the handler returns or throws, before the outcome is
     * stored. Cleanups run in reverse order. If one throws, the attempt fails.
     *
     * @phpstan-param callable(): mixed $cleanup
     */
    public function defer(callable $cleanup): void {}

    /**
     * Sets a callback that runs when the handler is interrupted, before the exception is thrown and so before any catch or
     * finally block. Its argument is true for a timeout and false for a hard cancel or the end of a drain. It has
     * timeoutGrace seconds and may settle the job. In a pool it may also kill its own process to prevent unwinding; an
     * unsettled job then counts as timed out or stopped, not as crashed.
     *
     * @phpstan-param callable(bool): mixed $callback
     * @throws \LogicException outside a handler
     */
    public function onInterrupt(callable $callback): void {}

    /**
     * Renews the lease of a job that runs inline or came from Queue::reserve(). A pool renews
     * leases automatically, so there this method only checks the lease.
     *
     * @throws LeaseLost
     */
    public function extend(): void {}

    /** Returns whether the job was cancelled or its lease was lost. */
    public function isCancelled(): bool {}

    /** Returns whether the worker was asked to stop. */
    public function isStopping(): bool {}

    /**
     * Throws if the job should not continue. Call it where a long handler can safely stop.
     *
     * @throws LeaseLost
     * @throws JobTimeout
     * @throws JobStop
     */
    public function checkpoint(): void {}

    /** Seconds since the first enqueue, by the store's clock. */
    public function age(): float {}

    /** Returns the seconds until the timeout, or null if the job has no timeout. */
    public function remaining(): ?float {}

    /** Returns the hexadecimal SHA-256 of the name, version and payload. The id is not included. */
    public function fingerprint(): string {}

    /**
     * Reports progress, which Queue::find() returns. A worker stores it about once a second.
     *
     * @param int|float $percent 0 to 100
     * @param string|null $note at most 1024 bytes are kept
     */
    public function progress(int|float $percent, ?string $note = null): void {}

    /**
     * Executes a statement in the store, atomically with a check that this attempt still owns the job. An expired lease is accepted
     * until the job has been rescued. Throws LeaseLost after that, or after a timeout (PostgreSQL, MariaDB,
     * SQLite: in a transaction of its own; Redis: a script, which is not rolled back when it fails).
     *
     * @param array $statement [text, [parameter, ...]] with the store's own placeholders; a script finds them in ARGV
     * @phpstan-param array{0: string, 1?: list<int|float|string|bool|Bytes|BigInt|null>} $statement
     * @return mixed first column of the first row, else the number of rows changed
     * @throws LeaseLost the statement was not executed
     */
    public function executeFenced(array $statement): mixed {}

    /**
     * Returns the SQL and parameters that complete this job inside your own transaction
     * (PostgreSQL, MariaDB, SQLite). The statement fails if the lease was lost. After the commit,
     * return from the handler as usual.
     *
     * @param string $placeholders "?" (PDO, mysqli, SQLite3) or "$" (pg_query_params)
     * @param mixed $result stored if track or keepDone is set; the handler's return value is ignored
     * @throws PayloadException the result cannot be stored
     * @return array
     * @phpstan-return array{string, list<int|float|string|null>}
     */
    public function doneStatement(string $placeholders = "?", mixed $result = null): array {}

    /**
     * Completes a job obtained from Queue::reserve().
     *
     * @param mixed $result stored if track or keepDone is set
     * @throws LeaseLost
     * @throws PayloadException the result cannot be stored; the job stays reserved
     */
    public function done(mixed $result = null): void {}

    /**
     * Records a failed attempt of a job obtained from Queue::reserve(). The job is retried if it
     * has tries left.
     *
     * @param int|float|null $delay seconds; null uses the backoff
     * @throws LeaseLost
     */
    public function retry(int|float|null $delay = null, ?\Throwable $error = null): void {}
}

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

/**
 * The $next callable that the worker passes to a middleware.
 *
 * @internal
 * @strict-properties
 * @not-serializable
 */
final class Next
{
    private function __construct() {}

    public function __invoke(?Job $job = null, mixed $payload = null): mixed {}
}

/**
 * A client for a job store. It connects on first use, and then creates or migrates the schema
 * unless the migrate option is false. A forked child can keep using the object and gets its own
 * connection. Any method that accesses the store can throw StoreException. Invalid arguments
 * throw \ValueError or \TypeError before anything is sent.
 *
 * The connection outlives the object and the request: the next Queue with the same DSN and options
 * in this process (under ZTS, this thread) reuses it. The option persistent: false turns this off.
 *
 * @strict-properties
 * @not-serializable
 * @since 0.1
 */
final class Queue
{
    /**
     * @param string|null $dsn sqlite:FILE, redis://, rediss://, redis+unix://, redis-sentinel://, redis-cluster://,
     *     postgresql://, mysql://, memory:, or a NAME to use $JOBQUEUE_DSN_NAME; defaults to $JOBQUEUE_DSN, then
     *     sqlite:jobqueue.db
     * @param array $options connection options by name (queue, prefix, schema, capacity, maxPayload, migrate, readTimeout ...);
     *     they override those of the DSN
     * @phpstan-param array<string, mixed> $options
     * @throws \ValueError unknown scheme or option, or the driver is not built in
     */
    public function __construct(#[\SensitiveParameter] ?string $dsn = null, array $options = []) {}

    /**
     * Pushes a job and returns its id once the store has confirmed it. Durations are in seconds.
     * Omitted options come from #[AsJob], or default to queue "default", no delay, priority 0 and
     * version 1.
     *
     * @param string|object $job the job's name, or an object of a class with #[AsJob]
     * @param mixed $payload null, bool, int, float, string, array, stdClass, DateTimeInterface, backed enum, BigInt, Bytes
     * @param int|float|null $delay seconds until the job is ready
     * @param int|null $priority 0 to 9, higher first within its queue
     * @param string|null $unique deduplication key; if a waiting or running job in the queue has the same key,
     *     its id is returned and nothing is stored (see onDuplicate)
     * @param array $context string metadata stored with the job, such as trace ids
     * @phpstan-param array<string, string> $context
     * @phpstan-param int|float|non-empty-list<int|float>|string|null $backoff
     * @param ?string $uniqueScope release the unique key when the job finishes, or when it first starts (default until_done)
     * @phpstan-param 'until_done'|'until_started'|null $uniqueScope
     * @param ?string $onDuplicate if the unique key is in use: keep the existing job, replace it, or fail the push (default keep)
     * @phpstan-param 'keep'|'replace'|'error'|null $onDuplicate
     * @param int|float|null $maxWait with on_duplicate=replace: maximum delay since the first push with this key (default 0)
     * @param ?bool $idempotent ignore the push if a job with this id already exists; requires an id (default false)
     * @param int|float|null $idempotentFor how long an idempotent id is remembered after the job has finished (default 3600)
     * @param ?bool $track retain the result for keep_done seconds, and for at least one hour (default false)
     * @param \DateTimeInterface|int|float|string|null $retryUntil deadline for retries; attempts are unlimited until then unless tries is set
     * @param \DateTimeInterface|int|float|string|null $expires deadline for starting the job; an expired job is not run
     * @param ?string $onExpire whether an expired job is marked dead or dropped (default dead)
     * @phpstan-param 'dead'|'drop'|null $onExpire
     * @param array|string|null $guard a statement, or [statement, [parameter, ...]]: stored only when it is true
     * @phpstan-param array{0: string, 1?: list<int|float|string|bool|null>}|string|null $guard
     * @throws PayloadException a value cannot be serialized; the exception's path locates it
     * @throws DuplicateJob the id, or with onDuplicate: "error" the unique key, is taken
     * @throws QueueFull the queue's capacity is reached
     * @throws GuardFailed the guard condition was not met
     * @throws OutcomeUnknown the store's reply was lost; the job may have been stored under the exception's id
     */
    public function push(string|object $job, mixed $payload = null, ?string $queue = null, int|float|null $delay = null, ?\DateTimeInterface $at = null, ?int $priority = null, ?string $id = null, ?int $version = null, ?string $unique = null, ?int $tries = null, int|float|null $timeout = null, int|float|array|string|null $backoff = null, array $context = [], ?string $uniqueScope = null, ?string $onDuplicate = null, int|float|null $maxWait = null, ?bool $idempotent = null, int|float|null $idempotentFor = null, ?bool $track = null, \DateTimeInterface|int|float|string|null $retryUntil = null, \DateTimeInterface|int|float|string|null $expires = null, ?string $onExpire = null, array|string|null $guard = null): string {}

    /**
     * Returns the SQL and parameters that push this job inside your own transaction (PostgreSQL, MariaDB, MySQL, SQLite).
     * The statement returns one row: id, and result (stored, held, replaced, full or duplicate). For held, id names the job
     * that has the unique key or idempotent id. On MariaDB and MySQL with binary logging, the statement can be a CALL,
     * after which PDO needs closeCursor() (see doc/operations/mariadb.md).
     *
     * @phpstan-param array<string, string> $context
     * @phpstan-param int|float|non-empty-list<int|float>|string|null $backoff
     * @param ?string $uniqueScope release the unique key when the job finishes, or when it first starts (default until_done)
     * @phpstan-param 'until_done'|'until_started'|null $uniqueScope
     * @param ?string $onDuplicate if the unique key is in use: keep the existing job, replace it, or fail the push (default keep)
     * @phpstan-param 'keep'|'replace'|'error'|null $onDuplicate
     * @param int|float|null $maxWait with on_duplicate=replace: maximum delay since the first push with this key (default 0)
     * @param ?bool $idempotent ignore the push if a job with this id already exists; requires an id (default false)
     * @param int|float|null $idempotentFor how long an idempotent id is remembered after the job has finished (default 3600)
     * @param ?bool $track retain the result for keep_done seconds, and for at least one hour (default false)
     * @param \DateTimeInterface|int|float|string|null $retryUntil deadline for retries; attempts are unlimited until then unless tries is set
     * @param \DateTimeInterface|int|float|string|null $expires deadline for starting the job; an expired job is not run
     * @param ?string $onExpire whether an expired job is marked dead or dropped (default dead)
     * @phpstan-param 'dead'|'drop'|null $onExpire
     * @param array|string|null $guard a statement, or [statement, [parameter, ...]]: stored only when it is true
     * @phpstan-param array{0: string, 1?: list<int|float|string|bool|null>}|string|null $guard
     * @param string $placeholders "?" (PDO, mysqli, SQLite3) or "$" (pg_query_params)
     * @phpstan-param '?'|'$' $placeholders
     * @return array
     * @phpstan-return array{string, list<int|float|string|null>}
     */
    public function pushStatement(string|object $job, mixed $payload = null, ?string $queue = null, int|float|null $delay = null, ?\DateTimeInterface $at = null, ?int $priority = null, ?string $id = null, ?int $version = null, ?string $unique = null, ?int $tries = null, int|float|null $timeout = null, int|float|array|string|null $backoff = null, array $context = [], ?string $uniqueScope = null, ?string $onDuplicate = null, int|float|null $maxWait = null, ?bool $idempotent = null, int|float|null $idempotentFor = null, ?bool $track = null, \DateTimeInterface|int|float|string|null $retryUntil = null, \DateTimeInterface|int|float|string|null $expires = null, ?string $onExpire = null, array|string|null $guard = null, string $placeholders = "?"): array {}

    /**
     * Pushes any number of jobs in chunks. Each job is accepted or rejected individually, and the
     * accepted jobs of a chunk are stored together.
     *
     * Each item is [name, payload, option => value, ...] or a job object; anything else throws a
     * TypeError. If $onChunk is given, it receives the results of each chunk and the method returns
     * [], so that pushing from a generator uses constant memory.
     *
     * @phpstan-param iterable<array{0: string, 1?: mixed, queue?: ?string, tries?: ?int, timeout?: int|float|null, backoff?: int|float|non-empty-list<int|float>|string|null, delay?: int|float|null, at?: ?\DateTimeInterface, priority?: ?int, id?: ?string, version?: ?int, unique?: ?string, uniqueScope?: 'until_done'|'until_started'|null, onDuplicate?: 'keep'|'replace'|'error'|null, maxWait?: int|float|null, idempotent?: ?bool, idempotentFor?: int|float|null, track?: ?bool, retryUntil?: \DateTimeInterface|int|float|string|null, expires?: \DateTimeInterface|int|float|string|null, onExpire?: 'dead'|'drop'|null, context?: array<string, string>, guard?: array{0: string, 1?: list<int|float|string|bool|null>}|string|null}|object> $jobs
     * @phpstan-param (callable(list<string|\Throwable>): mixed)|null $onChunk
     * @phpstan-return list<string|\Throwable> the id or exception of each job, in input order
     */
    public function pushMany(iterable $jobs, ?callable $onChunk = null): array {}

    /**
     * Reserves one job, or returns null if none is ready. Finish the job with done(), retry(), release() or fail(), and renew
     * its lease with extend(). The call also promotes due jobs and rescues the jobs of dead workers. Before a rescue it can
     * block for up to ten seconds, so that a healthy worker can renew its lease after an outage.
     *
     * @param array|string $queues in priority order, "high,default" or a list; defaults to the connection's queue
     * @phpstan-param list<string>|string $queues
     * @param int|float $lease seconds until the reservation expires
     */
    public function reserve(array|string $queues = [], int|float $lease = 30): ?Job {}

    /**
     * Returns the statistics of one queue. All counts are 0 for an unknown queue.
     *
     * @param int $minutes the number of minutes that perMinute covers, 0 to 1440
     */
    public function stats(string $queue, int $minutes = 60): Stats {}

    /**
     * @return array
     * @phpstan-return array<string, Stats> keyed by queue name
     */
    public function allStats(int $minutes = 0): array {}

    /**
     * Returns this object's local counters: pushed, pushRejected, storeFailures, received, done and
     * others.
     *
     * @return array
     * @phpstan-return array<string, int>
     */
    public function counters(): array {}

    /**
     * @return array
     * @phpstan-return list<string> names, sorted
     */
    public function queues(): array {}

    /** Returns the job with this id, in any state, or null if it does not exist. */
    public function find(string $id): ?JobInfo {}

    /**
     * Waits for a tracked job to finish and returns its result. Uses notifications if the store
     * supports them.
     *
     * @param int|float $timeout seconds; 0 checks once without waiting
     * @throws JobDead the job is dead
     * @throws WaitTimeout the job did not finish in time
     * @throws NotFound the job does not exist or was not retained (push it with track: true)
     * @throws PayloadException the result could not be stored
     */
    public function wait(string $id, int|float $timeout): mixed {}

    /**
     * A page of the jobs of one queue in one state, in the order in which they will run.
     *
     * @param int $limit 1 to 1000
     * @param string|null $after the cursor of the last job on the previous page
     * @return array
     * @phpstan-return list<JobInfo>
     */
    public function jobs(string $queue, State $state, int $limit = 50, ?string $after = null): array {}

    /**
     * A page of dead jobs, newest first.
     *
     * @param string|null $reason attempts_exhausted, timed_out, crashed, ...
     * @param int|float|null $olderThan minimum number of seconds since the job died
     * @return array
     * @phpstan-return list<JobInfo>
     */
    public function dead(?string $queue = null, ?string $name = null, ?string $reason = null, int|float|null $olderThan = null, int $limit = 50, ?string $after = null): array {}

    /**
     * Requeues dead jobs, selected by id or by filter, and resets their counters.
     *
     * @param array|string|null $ids one id or a non-empty list of ids
     * @phpstan-param non-empty-list<string>|string|null $ids
     * @param bool $all needed when neither ids nor a filter are given
     * @return int the number of jobs requeued
     * @throws NotFound if some ids do not belong to a retained dead job, after the others were retried
     * @throws DuplicateJob if another job holds the unique key of a selected job, after the others were retried
     */
    public function retry(array|string|null $ids = null, ?string $queue = null, ?string $name = null, ?string $reason = null, int|float|null $olderThan = null, bool $all = false, bool $dryRun = false): int {}

    /**
     * Deletes dead jobs and returns their number. Takes the same arguments as retry().
     *
     * @phpstan-param non-empty-list<string>|string|null $ids
     */
    public function forget(array|string|null $ids = null, ?string $queue = null, ?string $name = null, ?string $reason = null, int|float|null $olderThan = null, bool $all = false, bool $dryRun = false): int {}

    /**
     * Deletes all dead jobs, or those that match the filter, and returns their number.
     *
     * @phpstan-param non-empty-list<string>|string|null $ids
     */
    public function flush(array|string|null $ids = null, ?string $queue = null, ?string $name = null, ?string $reason = null, int|float|null $olderThan = null, bool $all = false, bool $dryRun = false): int {}

    /**
     * Deletes finished jobs whose retention has expired, and dead jobs older than $olderThan
     * seconds. Returns the number of dead jobs deleted.
     */
    public function prune(bool $dryRun = false, int|float|null $olderThan = null): int {}

    /**
     * Cancels a job. A waiting job becomes dead with the reason "cancelled". For a running job,
     * Job::isCancelled() starts to return true.
     *
     * @param bool $hard also interrupt a running job, in the same way as a timeout
     * @return bool false if no waiting or running job has this id
     */
    public function cancel(string $id, bool $hard = false): bool {}

    /** Deletes all waiting jobs of the queue and returns their number. */
    public function clear(string $queue): int {}

    /**
     * Limits the queue to $n jobs, including dead ones; 0 removes the limit. The limit is saved in
     * the store and checked on every push.
     */
    public function setCapacity(string $queue, int $n): void {}

    /**
     * Stops workers from reserving jobs of the queue. Jobs can still be pushed.
     *
     * @param string|null $queue null sets a global pause, independent of per-queue pauses
     * @param int|float $ttl seconds; 0 pauses until resume() is called
     */
    public function pause(?string $queue = null, int|float $ttl = 0): void {}

    public function resume(?string $queue = null): void {}

    /**
     * Makes all running workers finish their jobs and exit with code 0, so that their process
     * manager restarts them.
     */
    public function restartWorkers(): void {}

    /**
     * The live workers of the store.
     *
     * @return array
     * @phpstan-return list<array{id: string, host: string, name: ?string, queues: list<string>, handlers: list<string>, pid: int, processes: int, running: int, reserved: int, startedAt: ?\DateTimeImmutable, leaseExpiresAt: ?\DateTimeImmutable, lease: float}>
     */
    public function workers(): array {}

    /**
     * Checks the store's configuration, the connection and the workers.
     *
     * @param bool $audit also verify that every job is in exactly one state
     * @return array
     * @phpstan-return list<array{severity: 'ok'|'note'|'problem', check: string, text: string, advice: ?string}>
     */
    public function doctor(bool $audit = false): array {}

    /**
     * Adds a listener for job.pushed, called with an Event after each push of this object.
     *
     * @phpstan-param callable(Event): mixed $listener
     */
    public function on(string $event, callable $listener): static {}

    /** Creates or updates the schema. Does nothing if it is up to date. */
    public function migrate(): void {}

    /** Returns the round-trip time to the store in seconds. */
    public function ping(): float {}
}

/** The state of a job. */
enum State: string
{
    case Ready = "ready";
    case Delayed = "delayed";
    case Reserved = "reserved";
    case Done = "done";
    case Dead = "dead";
}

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

/**
 * Runs handlers for the jobs of a queue, in forked children or inline (processes: 0). Command line only.
 *
 * @strict-properties
 * @not-serializable
 * @since 0.1
 */
final class Worker
{
    /**
     * @param ?int $tries maximum number of attempts; both failures and crashes count (default 3)
     * @param int|float|null $timeout maximum run time of one attempt (default 60)
     * @param int|float|array|string|null $backoff delay before each retry; the last entry of a list repeats (default 10,60,300)
     * @phpstan-param int|float|non-empty-list<int|float>|string|null $backoff
     * @param ?int $maxCrashes number of process crashes after which the job is marked dead (default 3)
     * @param ?int $maxExceptions number of exceptions after which the job is marked dead (default 0)
     * @param ?int $maxReleases maximum number of times a job may release itself (default 0)
     * @param array|string|null $dontRetry exception classes that mark the job dead without a retry
     * @phpstan-param non-empty-list<string>|string|null $dontRetry
     * @param ?bool $failOnTimeout mark a job dead after a timeout instead of retrying it (default false)
     * @param int|float|null $keepDone how long completed jobs are retained (default 0)
     * @param int|float|null $deadRetention how long dead jobs are retained and can be retried (default 0)
     * @param int|float|null $jitter maximum random fraction added to the backoff to spread out retries (default 0.1)
     * @param ?int $processes number of child processes that run jobs (default 1)
     * @param int|float|null $timeoutGrace time between the timeout exception and killing the process (default 5)
     * @param int|float|null $lease how long an unresponsive worker keeps its jobs; renewed after a third of this time (default 30)
     * @param int|float|null $sleep maximum polling interval when the store cannot notify the worker (default 1)
     * @param int|float|null $rest pause after each job (default 0)
     * @param ?int $maxJobs stop after this many jobs (default 0)
     * @param int|float|null $maxTime stop after running for this long, including idle time (default 0)
     * @param ?int $memory replace a child after its current job if its private memory exceeds this limit (default 128)
     * @param ?int $recycleJobs replace a child after this many jobs (default 0)
     * @param int|float|null $recycleTime replace a child after it has run for this long (default 0)
     * @param ?bool $stopWhenEmpty stop when no job is ready or running in this worker, without waiting for delayed jobs or retries (default false)
     * @param int|float|null $stopWhenEmptyFor stop after being idle for this long; set it above the longest backoff to include retries (default 0)
     * @param ?bool $once run at most one job, and exit immediately if none is ready (default false)
     * @param int|float|null $drain how long running jobs may continue after a stop request (default 0)
     * @param ?int $maxReserveFailures consecutive failed store calls after which the worker stops (default 0)
     * @param int|float|null $unknownHandlerTimeout how long a job waits for a worker with a matching handler before it is marked dead (default 3600)
     * @param ?string $errors store the full exception of a failed job, or only its class name (default full)
     * @phpstan-param 'full'|'class'|null $errors
     * @param ?string $name worker name, shown next to its id
     * @param ?bool $forwardSignals pass TERM, INT, QUIT, USR2 and CONT on to the children, for their own signal handlers (default false)
     * @param ?bool $force ignore the global pause; individually paused queues stay paused (default false)
     * @param int|string|null $prefetch number of jobs to reserve in advance; auto reserves about 30 ms of work (default auto)
     * @phpstan-param int|'auto'|null $prefetch
     * @param ?bool $recordStarts store the start of every attempt before it runs, not only of final attempts (default false)
     * @param mixed $output log format, or the path of a log file (default auto)
     * @phpstan-param string|resource|(callable(string): mixed)|null $output
     * @param ?bool $verbose also log the start of each job (default false)
     * @param ?bool $preload fork children from the loaded application; if false, each child loads it itself (default true)
     * @param ?bool $checkConnections refuse to fork while the application has a database connection open (default true)
     * @param ?string $sharedSockets write-only connections that stay open in forked children
     * @param ?string $readyFile file that exists only while the worker accepts jobs, for readiness probes
     * @throws \ValueError an option that is unknown, misplaced or out of its range
     */
    public function __construct(Queue $queue, ?int $tries = null, int|float|null $timeout = null, int|float|array|string|null $backoff = null, ?int $maxCrashes = null, ?int $maxExceptions = null, ?int $maxReleases = null, array|string|null $dontRetry = null, ?bool $failOnTimeout = null, int|float|null $keepDone = null, int|float|null $deadRetention = null, int|float|null $jitter = null, ?int $processes = null, int|float|null $timeoutGrace = null, int|float|null $lease = null, int|float|null $sleep = null, int|float|null $rest = null, ?int $maxJobs = null, int|float|null $maxTime = null, ?int $memory = null, ?int $recycleJobs = null, int|float|null $recycleTime = null, ?bool $stopWhenEmpty = null, int|float|null $stopWhenEmptyFor = null, ?bool $once = null, int|float|null $drain = null, ?int $maxReserveFailures = null, int|float|null $unknownHandlerTimeout = null, ?string $errors = null, ?string $name = null, ?bool $forwardSignals = null, ?bool $force = null, int|string|null $prefetch = null, ?bool $recordStarts = null, mixed $output = null, ?bool $verbose = null, ?bool $preload = null, ?bool $checkConnections = null, ?string $sharedSockets = null, ?string $readyFile = null) {}

    /**
     * Registers the handler for a job name and version.
     *
     * The handler is called with (Job $job, mixed $payload). For a class name, the worker gets an
     * instance from the resolver or creates one per job, and calls handle() or __invoke().
     *
     * @template TPayload
     * @phpstan-param (callable(Job, TPayload): mixed)|class-string $handler
     * @param ?int $tries maximum number of attempts; both failures and crashes count (default 3)
     * @param int|float|null $timeout maximum run time of one attempt (default 60)
     * @param int|float|array|string|null $backoff delay before each retry; the last entry of a list repeats (default 10,60,300)
     * @phpstan-param int|float|non-empty-list<int|float>|string|null $backoff
     * @param ?int $maxCrashes number of process crashes after which the job is marked dead (default 3)
     * @param ?int $maxExceptions number of exceptions after which the job is marked dead (default 0)
     * @param ?int $maxReleases maximum number of times a job may release itself (default 0)
     * @param array|string|null $dontRetry exception classes that mark the job dead without a retry
     * @phpstan-param non-empty-list<string>|string|null $dontRetry
     * @param ?bool $failOnTimeout mark a job dead after a timeout instead of retrying it (default false)
     * @param int|float|null $keepDone how long completed jobs are retained (default 0)
     * @param int|float|null $deadRetention how long dead jobs are retained and can be retried (default 0)
     * @param ?string $maps PHP: decode payload maps as arrays or as objects (default array)
     * @phpstan-param 'array'|'object'|null $maps
     * @param int|float|null $jitter maximum random fraction added to the backoff to spread out retries (default 0.1)
     * @param ?callable $failed runs when a job of it has died
     * @phpstan-param (callable(JobInfo, ?\Throwable): mixed)|null $failed
     * @throws \ValueError the name and version are registered already, or the worker has started
     */
    public function handle(string $name, callable|string $handler, int $version = 1, ?int $tries = null, int|float|null $timeout = null, int|float|array|string|null $backoff = null, ?int $maxCrashes = null, ?int $maxExceptions = null, ?int $maxReleases = null, array|string|null $dontRetry = null, ?bool $failOnTimeout = null, int|float|null $keepDone = null, int|float|null $deadRetention = null, ?string $maps = null, int|float|null $jitter = null, ?callable $failed = null): static {}

    /**
     * Registers job classes that have the #[AsJob] attribute.
     *
     * @phpstan-param class-string ...$classes
     */
    public function register(string ...$classes): static {}

    /**
     * Sets the resolver, which supplies instances of handler classes and handlers for unregistered
     * job names. It is a callable or a PSR-11 container.
     *
     * @phpstan-param (callable(string): (callable|object|null))|\Psr\Container\ContainerInterface $resolver
     */
    public function resolver(callable|object $resolver): static {}

    /**
     * Adds middleware around every handler, outermost first. If a middleware returns without
     * calling $next, the job counts as done.
     *
     * @phpstan-param callable(Job, mixed, Next): mixed ...$middleware
     */
    public function middleware(callable ...$middleware): static {}

    /**
     * Adds an event listener. The events are listed in doc/reference/behaviour.md.
     *
     * @phpstan-param callable(Event): mixed $listener
     * @throws \ValueError the event is unknown
     */
    public function on(string $event, callable $listener): static {}

    /**
     * Processes jobs until the worker is stopped or reaches a limit, and returns the exit code.
     *
     * stopWhenEmpty does not wait for delayed jobs or for retries in backoff. To include retries,
     * set stopWhenEmptyFor to more than the longest backoff.
     *
     * @param array|string $queues in priority order; defaults to the connection's queue
     * @phpstan-param list<string>|string $queues
     * @param ?int $tries maximum number of attempts; both failures and crashes count (default 3)
     * @param int|float|null $timeout maximum run time of one attempt (default 60)
     * @param int|float|array|string|null $backoff delay before each retry; the last entry of a list repeats (default 10,60,300)
     * @phpstan-param int|float|non-empty-list<int|float>|string|null $backoff
     * @param ?int $maxCrashes number of process crashes after which the job is marked dead (default 3)
     * @param ?int $maxExceptions number of exceptions after which the job is marked dead (default 0)
     * @param ?int $maxReleases maximum number of times a job may release itself (default 0)
     * @param array|string|null $dontRetry exception classes that mark the job dead without a retry
     * @phpstan-param non-empty-list<string>|string|null $dontRetry
     * @param ?bool $failOnTimeout mark a job dead after a timeout instead of retrying it (default false)
     * @param int|float|null $keepDone how long completed jobs are retained (default 0)
     * @param int|float|null $deadRetention how long dead jobs are retained and can be retried (default 0)
     * @param int|float|null $jitter maximum random fraction added to the backoff to spread out retries (default 0.1)
     * @param ?int $processes number of child processes that run jobs (default 1)
     * @param int|float|null $timeoutGrace time between the timeout exception and killing the process (default 5)
     * @param int|float|null $lease how long an unresponsive worker keeps its jobs; renewed after a third of this time (default 30)
     * @param int|float|null $sleep maximum polling interval when the store cannot notify the worker (default 1)
     * @param int|float|null $rest pause after each job (default 0)
     * @param ?int $maxJobs stop after this many jobs (default 0)
     * @param int|float|null $maxTime stop after running for this long, including idle time (default 0)
     * @param ?int $memory replace a child after its current job if its private memory exceeds this limit (default 128)
     * @param ?int $recycleJobs replace a child after this many jobs (default 0)
     * @param int|float|null $recycleTime replace a child after it has run for this long (default 0)
     * @param ?bool $stopWhenEmpty stop when no job is ready or running in this worker, without waiting for delayed jobs or retries (default false)
     * @param int|float|null $stopWhenEmptyFor stop after being idle for this long; set it above the longest backoff to include retries (default 0)
     * @param ?bool $once run at most one job, and exit immediately if none is ready (default false)
     * @param int|float|null $drain how long running jobs may continue after a stop request (default 0)
     * @param ?int $maxReserveFailures consecutive failed store calls after which the worker stops (default 0)
     * @param int|float|null $unknownHandlerTimeout how long a job waits for a worker with a matching handler before it is marked dead (default 3600)
     * @param ?string $errors store the full exception of a failed job, or only its class name (default full)
     * @phpstan-param 'full'|'class'|null $errors
     * @param ?string $name worker name, shown next to its id
     * @param ?bool $forwardSignals pass TERM, INT, QUIT, USR2 and CONT on to the children, for their own signal handlers (default false)
     * @param ?bool $force ignore the global pause; individually paused queues stay paused (default false)
     * @param int|string|null $prefetch number of jobs to reserve in advance; auto reserves about 30 ms of work (default auto)
     * @phpstan-param int|'auto'|null $prefetch
     * @param ?bool $recordStarts store the start of every attempt before it runs, not only of final attempts (default false)
     * @param mixed $output log format, or the path of a log file (default auto)
     * @phpstan-param string|resource|(callable(string): mixed)|null $output
     * @param ?bool $verbose also log the start of each job (default false)
     * @param ?bool $preload fork children from the loaded application; if false, each child loads it itself (default true)
     * @param ?bool $checkConnections refuse to fork while the application has a database connection open (default true)
     * @param ?string $sharedSockets write-only connections that stay open in forked children
     * @param ?string $readyFile file that exists only while the worker accepts jobs, for readiness probes
     */
    public function run(array|string $queues = [], ?int $tries = null, int|float|null $timeout = null, int|float|array|string|null $backoff = null, ?int $maxCrashes = null, ?int $maxExceptions = null, ?int $maxReleases = null, array|string|null $dontRetry = null, ?bool $failOnTimeout = null, int|float|null $keepDone = null, int|float|null $deadRetention = null, int|float|null $jitter = null, ?int $processes = null, int|float|null $timeoutGrace = null, int|float|null $lease = null, int|float|null $sleep = null, int|float|null $rest = null, ?int $maxJobs = null, int|float|null $maxTime = null, ?int $memory = null, ?int $recycleJobs = null, int|float|null $recycleTime = null, ?bool $stopWhenEmpty = null, int|float|null $stopWhenEmptyFor = null, ?bool $once = null, int|float|null $drain = null, ?int $maxReserveFailures = null, int|float|null $unknownHandlerTimeout = null, ?string $errors = null, ?string $name = null, ?bool $forwardSignals = null, ?bool $force = null, int|string|null $prefetch = null, ?bool $recordStarts = null, mixed $output = null, ?bool $verbose = null, ?bool $preload = null, ?bool $checkConnections = null, ?string $sharedSockets = null, ?string $readyFile = null): int {}

    /**
     * Runs at most one job in this process, without output, and returns whether there was one.
     *
     * If the job times out or is stopped, its outcome is stored and a QueueException (errorCode "restart_required") is thrown, now
     * and on every later call. The store's error is thrown when the store stays unavailable.
     *
     * @phpstan-param list<string>|string $queues
     */
    public function runNext(array|string $queues = []): bool {}

    /**
     * Stops the worker after the running jobs. Handlers and listeners may call it.
     *
     * @param int $exitCode 0 to 255, returned by run(); the first non-zero code is kept
     */
    public function stop(int $exitCode = 0): void {}

    /** Returns whether the worker is currently accepting jobs. */
    public function ready(): bool {}

    /** "host:pid:random", at most 64 characters. */
    public function id(): string {}

    /**
     * Counters of the whole worker and of the queue object.
     *
     * @return array
     * @phpstan-return array<string, int>
     */
    public function statistics(): array {}
}
