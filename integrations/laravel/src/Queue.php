<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Contracts\Queue\ClearableQueue;
use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueueAfterCommit;
use Illuminate\Database\Connection;
use Illuminate\Database\DetectsLostConnections;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Queue\Attributes\Delay;
use Illuminate\Queue\Queue as Base;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use JobQueue\ActionIncomplete;
use JobQueue\DuplicateJob;
use JobQueue\Internal\JobInternals;
use JobQueue\Internal\QueueInternals;
use JobQueue\Laravel\Configuration\Connector;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Database\DispatchBuffer;
use JobQueue\Laravel\Database\SharedDatabase;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Failure\DeadJobActions;
use JobQueue\Laravel\Failure\DeletionListener;
use JobQueue\Laravel\Payload\Dispatch;
use JobQueue\Laravel\Payload\JobArguments;
use JobQueue\Laravel\Payload\JobOptions;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Laravel\Payload\SerializedJob;
use JobQueue\Laravel\Steps\EncryptedStep;
use JobQueue\NotFound;
use JobQueue\OpenTelemetry\TracedQueue;
use JobQueue\Queue as Native;
use JobQueue\Shared\ConfiguredLimits;
use JobQueue\Shared\HeldJobs;

/**
 * Laravel's queue driver for jobqueue. It wraps the extension's JobQueue\Queue, native().
 *
 * A dispatch goes through these methods:
 *
 * 1. createObjectPayload() adds the job's options to Laravel's payload.
 * 2. enqueue() or bulk() decides when the job is pushed, and raises Laravel's events.
 * 3. message() turns the payload into the arguments of the extension's push(). Payload describes the stored form.
 * 4. pushMessage() or pushAll() pushes the job.
 *
 * If the store belongs to the application's database, a rollback leaves no job behind (see SharedDatabase). On
 * Redis, the job is held until the transaction ends (see DispatchBuffer). On any other store it can start at once.
 * Laravel's after_commit and afterCommit() keep their meaning on every store.
 *
 * @phpstan-import-type Message from HeldJobs
 * @phpstan-import-type ConnectionConfig from Settings
 * @phpstan-import-type Fields from Payload
 */
final class Queue extends Base implements QueueContract, ClearableQueue
{
    use ChangesJobs;
    use DetectsLostConnections;
    use DispatchesJobsWithSteps;
    use InspectsJobs;

    /** Job names are this prefix and Laravel's display name, such as laravel:App\Jobs\SendInvoice. */
    public const PREFIX = 'laravel:';

    /** The longest timeout that the store accepts: one year. */
    private const MAX_TIMEOUT_SECONDS = 31_536_000;

    /** The longest lease that the extension accepts: one day. A longer retry_after counts as this. */
    private const MAX_LEASE_SECONDS = 86_400;

    /** The highest result of finalAttempt() that the extension accepts. */
    private const MAX_FINAL_ATTEMPT = 1_000_000;

    /** How many payloads bulk() creates before it pushes them. All those of a large batch could exhaust the memory. */
    private const BULK_CHUNK_SIZE = 2000;

    /** The tries of a job with steps that sets none. With Laravel's default of one, a crash would fail it. */
    private const STEP_TRIES = 3;

    /** Seconds from the start of a job until it is delivered again, unless it was deleted or released. */
    public readonly float $retryAfter;

    /** Whether dispatches and attempts create OpenTelemetry spans. */
    public readonly bool $tracing;

    /**
     * @internal The worker's --backoff, for the steps of jobs that have none of their own.
     * @var int|string|array<int>
     */
    public mixed $workerBackoff = 0;

    /** @internal The id of the job whose failed() and JobFailed listeners are running. */
    public ?string $failingId = null;

    /**
     * The named arguments of the job that was last passed to createPayload(), so read them right after that call.
     * Laravel lets the method return only JSON, and passing the arguments through that would make a push 2% slower.
     *
     * @var array<mixed>
     */
    private array $lastNamedArguments = [];

    private readonly bool $waitsByDefault;

    private bool $hasDeclaredLimits = false;
    private ?bool $isReplacement = null;

    private ?TracedQueue $tracedQueue = null;
    private ?TestClock $testClock = null;

    /**
     * @internal
     * @param ConnectionConfig $settings the connection's configuration, which Settings has checked
     * @param string|null $database the database connection that the store was taken from
     * @param bool $emulatesDatabase whether a store in memory stands for that database, as it does in tests
     * @param bool $hasSeparateFile whether that database is SQLite, and the store is the file next to it
     */
    public function __construct(
        private Native $native,
        #[\SensitiveParameter] private readonly array $settings,
        private readonly ?string $database,
        private bool $emulatesDatabase,
        private readonly bool $hasSeparateFile,
    ) {
        $this->retryAfter = min((float) ($settings['retry_after'] ?? 90), self::MAX_LEASE_SECONDS);
        $this->tracing = (bool) ($settings['tracing'] ?? false);
        $this->dispatchAfterCommit = (bool) ($settings['after_commit'] ?? false);
        $this->waitsByDefault = !isset($settings['after_commit']) && Store::isOnRedis($settings);
        self::listenToDeletions($native);
    }

    /**
     * Returns the driver of a connection, or null for other drivers and under Queue::fake().
     *
     * @internal
     */
    public static function of(Application $app, string $connection): ?self
    {
        if ($app->make('config')->get("queue.connections.$connection.driver") !== 'jobqueue') {
            return null;
        }
        $driver = $app->make('queue')->connection($connection);

        return $driver instanceof self ? $driver : null;
    }

    /**
     * @internal
     * @return array<string, self> a driver for each configured store, or none without the extension
     */
    public static function all(Application $app): array
    {
        $settings = $app->make(Settings::class);
        $aliases = array_diff([Settings::CONNECTION, ...$settings->replaced()], [$settings->mainConnection()]);

        // Only the names are passed on, so that no stack trace has the connections' passwords.
        return collect(extension_loaded('jobqueue') ? array_keys(Settings::connections($app)) : [])
            ->diff($aliases)
            ->mapWithKeys(fn($name) => [$name => self::of($app, (string) $name)])
            ->filter()
            ->all();
    }

    /**
     * Returns the extension's connection to the store. In a test that rolls back or empties the store's database, this
     * first switches to a store in memory. It also keeps the clock of such a store in step with travel().
     */
    public function native(): Native
    {
        if (
            !$this->emulatesDatabase &&
            $this->container->make(SharedDatabase::class)->isResetByTests($this->native, $this->database)
        ) {
            $this->native = new Native('memory:', ['maxPayload' => Connector::MAX_PAYLOAD_BYTES]);
            self::listenToDeletions($this->native);
            $this->emulatesDatabase = true;
            $this->tracedQueue = null;
            $this->hasDeclaredLimits = false;
        }
        if ($this->emulatesDatabase || str_starts_with($this->settings['dsn'] ?? '', 'memory:')) {
            $this->testClock ??= new TestClock();
            $this->testClock->sync($this->native);
        }

        return $this->native;
    }

    /** @param \UnitEnum|string|null $queue null for the connection's default queue */
    public function getQueue($queue = null): string
    {
        $name = trim(self::nameOf($queue)) ?: $this->settings['queue'] ?? 'default';

        // @phpstan-ignore function.impossibleType, return.type (since Laravel 13)
        return method_exists($this, 'resolveQueue') ? $this->resolveQueue($name) : $name;
    }

    /**
     * Converts the name of a queue or connection, which may be an enum case, to a string.
     *
     * @internal
     * @param \UnitEnum|string|null $name
     */
    public static function nameOf(mixed $name): string
    {
        return (string) match (true) {
            $name instanceof \BackedEnum => $name->value,
            $name instanceof \UnitEnum => $name->name,
            default => $name,
        };
    }

    // ---- Pushing ----------------------------------------------------------------------------------------------------

    public function push($job, $data = '', $queue = null, mixed ...$arguments)
    {
        return $this->enqueue($this->prepare($job, $data, $queue, delay: null), $queue);
    }

    public function later($delay, $job, $data = '', $queue = null, mixed ...$arguments)
    {
        return $this->enqueue($this->prepare($job, $data, $queue, $delay), $queue);
    }

    /**
     * @param object|string $job
     * @param \UnitEnum|string|null $queue
     * @param \DateTimeInterface|\DateInterval|int|null $delay
     */
    private function prepare(mixed $job, mixed $data, mixed $queue, mixed $delay): Dispatch
    {
        $payload = $this->createPayload($job, $this->getQueue($queue), $data, $delay);

        return new Dispatch($job, $payload, $this->lastNamedArguments, $delay);
    }

    /** @param string|null $queue */
    private function enqueue(Dispatch $dispatch, mixed $queue): mixed
    {
        return $this->enqueueUsing(
            $dispatch->job,
            $dispatch->payload,
            $queue,
            $dispatch->delay,
            fn() => $this->pushMessage(
                $this->messageOf($dispatch, $queue),
                hold: self::mayBeHeld($dispatch->job) && $this->holdsJobs(),
            ),
        );
    }

    /**
     * Laravel returns null for a job that waits for a commit, but its id is known already.
     *
     * @param \Closure(string, \UnitEnum|string|null, \DateTimeInterface|\DateInterval|int): mixed $callback
     */
    protected function enqueueUsing($job, $payload, $queue, $delay, $callback, mixed ...$arguments)
    {
        $id = parent::enqueueUsing($job, $payload, $queue, $delay, $callback, ...$arguments);
        $this->noteUncommitted($payload);

        return $this->shouldDispatchAfterCommit($job) ? Payload::decode($payload)['uuid'] ?? null : $id;
    }

    /**
     * False outside a transaction. Laravel would discard the result of the push there, and after a failed COMMIT it
     * would lose the job.
     *
     * @param object|string|null $job
     */
    protected function shouldDispatchAfterCommit($job, mixed ...$arguments)
    {
        // @phpstan-ignore argument.type (Laravel also accepts null, which signal passes)
        return parent::shouldDispatchAfterCommit($job, ...$arguments) &&
            $this->container->make(SharedDatabase::class)->openTransactions()->isNotEmpty();
    }

    /** Whether a write to Redis has to wait for the end of a transaction, which it does unless after_commit is set. */
    private function mustWait(): bool
    {
        return $this->waitsByDefault && $this->container->make(DispatchBuffer::class)->mustWait();
    }

    /** A store in memory, which stands for Redis in tests, has no worker that could start a job too early. */
    private function holdsJobs(): bool
    {
        return $this->mustWait() && QueueInternals::canHold($this->native);
    }

    /** A job that says when to dispatch it is obeyed. */
    private static function mayBeHeld(mixed $job): bool
    {
        return !(is_object($job) && isset($job->afterCommit)) && !($job instanceof ShouldQueueAfterCommit);
    }

    private function heldJobs(): HeldJobs
    {
        return $this->container
            ->make(DispatchBuffer::class)
            ->heldJobs(
                $this->native,
                fn() => new HeldJobs($this->native, $this->pushNow(...), $this->container->make('log')),
            );
    }

    /**
     * Packages retry failed jobs with this method. As with a dispatch, a duplicate is dropped.
     *
     * @param array<mixed> $options
     */
    public function pushRaw($payload, $queue = null, array $options = [], mixed ...$arguments)
    {
        try {
            return $this->deadJobActions()->retryPayload($payload, $queue, onDuplicate: null);
        } catch (DuplicateJob $e) {
            return $e->id;
        } catch (ActionIncomplete $e) {
            return array_search('duplicate', $e->reasons, true) ?: throw $e;
        }
    }

    /** @return array<mixed> */
    protected function createObjectPayload($job, $queue, mixed ...$arguments)
    {
        /** @var Fields $fields */
        $fields = parent::createObjectPayload($job, $queue, ...$arguments);
        $isHidden = JobArguments::$continuesHiddenChain || Job::isEncrypted($fields);
        $fields += (new JobOptions($job, $this->container->make(Store::class)))->payloadFields();
        if ($isHidden) {
            $fields[Payload::ARGUMENTS_FIELD] = false;
        }
        $this->lastNamedArguments = $isHidden ? [] : JobArguments::of($job);

        return $fields;
    }

    /**
     * Converts Laravel's payload to what the extension needs to push the job.
     *
     * @internal
     * @param array<mixed>|null $named the job's named arguments, or null to read them from the payload
     * @param \UnitEnum|string|null $queue
     * @return Message the arguments for Native::push(), by parameter name
     */
    public function message(string $payload, mixed $queue, int|float $delay, ?array $named = null): array
    {
        $fields = Payload::decode($payload);
        if (isset($fields['data']['commandName']) && !isset($fields[Payload::ARGUMENTS_FIELD])) {
            $fields += $named === null ? SerializedJob::recoveredFields($fields) : [Payload::ARGUMENTS_FIELD => $named];
        }
        $timeout = $fields['timeout'] ?? null;
        $options = $fields['jobqueue'] ?? []; // the priority, group, unique key and so on, from JobOptions
        if (!empty($fields['retryUntil'])) {
            $options['context']['$deadline'] = (string) (int) $fields['retryUntil'];
        }

        $message = [
            'job' => self::jobName($fields['displayName'] ?? null),
            ...Payload::build($payload, $fields),
            // A batch knows its failed jobs by this UUID.
            'id' => Str::isUuid($fields['uuid'] ?? null) ? $fields['uuid'] : null,
            'queue' => $this->getQueue($queue),
            'delay' => max($delay, $options['delay'] ?? 0) ?: null,
            'tries' => 0, // Unlimited: only Laravel may give up on a job.
            'recordStartsFrom' => match (true) {
                !empty($fields['retryUntil']) => 0, // Laravel ignores the tries of such a job.
                isset($fields['maxTries']) => self::finalAttempt($fields['maxTries']),
                default => null, // The worker's --tries decides.
            },
            'timeout' => is_numeric($timeout) ? min(max((int) $timeout, 0), self::MAX_TIMEOUT_SECONDS) : null,
        ];
        if ($this->isReplacement()) {
            $message['payload']['connection'] = $this->connectionName;
        }
        $tags = JobOptions::tagTexts((array) ($fields['tags'] ?? []));

        /** @var Message */
        return $message + $options + ($tags ? ['tags' => $tags] : []);
    }

    /**
     * @param string|null $queue
     * @return Message
     */
    private function messageOf(Dispatch $dispatch, mixed $queue): array
    {
        $delay = $dispatch->delay === null ? 0 : $this->secondsUntil($dispatch->delay);

        return $this->message($dispatch->payload, $queue, $delay, $dispatch->namedArguments);
    }

    private function isReplacement(): bool
    {
        return $this->isReplacement ??= in_array($this->connectionName, app(Settings::class)->replaced(), true);
    }

    /**
     * Returns the job's name in the store, which allows 255 bytes. It ends before the first control character, because
     * the name of an anonymous class contains a NUL byte.
     */
    private static function jobName(mixed $displayName): string
    {
        $name = is_string($displayName) ? trim((string) preg_replace('/[[:cntrl:]].*/s', '', $displayName)) : '';

        return mb_strcut(self::PREFIX . ($name ?: 'job'), 0, 255, 'UTF-8');
    }

    /**
     * Returns the number of the last attempt that Laravel allows with these tries, or 0 if they are unlimited.
     * jobqueue:work records that attempt in the store before it starts. Otherwise, killing the whole worker would leave
     * the attempt uncounted, and the job would run once too often.
     *
     * @internal
     */
    public static function finalAttempt(mixed $tries): int
    {
        return is_numeric($tries) && $tries >= 0 ? (int) min($tries, self::MAX_FINAL_ATTEMPT) : 1;
    }

    /**
     * Pushes a result of message(), now or after the commit, and returns the job's id. If that id is taken, the job
     * gets a new one, because Laravel's own drivers also accept the same payload twice.
     *
     * @internal
     * @param Message $message
     */
    public function pushMessage(array $message, bool $hold = false): ?string
    {
        if ($this->deferIfNeeded(fn() => $this->pushMessage($message))) {
            return $message['id'];
        }
        $push = $hold ? $this->heldJobs()->push(...) : $this->pushNow(...);
        try {
            return $push($message);
        } catch (DuplicateJob) {
            return $push(['id' => null] + $message);
        }
    }

    /** @param Message $message */
    private function pushNow(array $message): string
    {
        // @phpstan-ignore argument.type (the extension validates the options)
        return $this->send(fn($producer) => $producer->push(...$message));
    }

    /**
     * Schedules $write for after the application's commit and returns true, or returns false if the caller has to write
     * now.
     */
    private function deferIfNeeded(\Closure $write): bool
    {
        if ($this->database !== null && $this->container->make('app')->runningUnitTests()) {
            // LazilyRefreshDatabase begins the test's transaction only at the first query.
            $this->container->make('db')->connection($this->database)->select('SELECT 1');
        }
        $this->native(); // In a test, this may set emulatesDatabase.

        return ($this->emulatesDatabase || $this->hasSeparateFile) &&
            $this->container->make(SharedDatabase::class)->deferUntilCommit($this->database, $write);
    }

    /**
     * Pushes through the application's connection if that is the store's database. Like Laravel's queries, a push
     * outside Laravel's transactions is repeated once if the connection was lost.
     *
     * @template T
     * @param \Closure(Native|TracedQueue, bool): T $push receives the object to push with, and whether this is the
     *     repetition
     * @return T
     */
    private function send(\Closure $push, bool $traced = true): mixed
    {
        $native = $this->native();
        $producer = $traced && $this->tracing ? ($this->tracedQueue ??= new TracedQueue($native)) : $native;
        $overriddenDatabase = $this->databaseOverriddenByMemoryDsn();
        if ($overriddenDatabase) {
            return $this->container
                ->make(SharedDatabase::class)
                ->undoOnRollback($overriddenDatabase, $native, fn() => $push($producer, false));
        }
        $connection = $this->sharedConnection($native);
        if (!$connection) {
            return $push($producer, false);
        }
        try {
            return $push($this->viewOf($producer, $connection->getPdo()), false);
        } catch (\PDOException $e) {
            if ($connection->transactionLevel() > 0 || !$this->causedByLostConnection($e)) {
                throw $e;
            }
            $connection->reconnect();

            return $push($this->viewOf($producer, $connection->getPdo()), true);
        }
    }

    /** The result must not be kept, because it would keep the connection open after DB::disconnect(). */
    private function viewOf(Native|TracedQueue $producer, \PDO $pdo): Native|TracedQueue
    {
        if ($this->database !== null) {
            QueueInternals::setSourceConnection($this->native, $pdo);
        }

        return $producer->using($pdo);
    }

    /**
     * A test may set the DSN "memory:" although the setting `store` names a database. Returns that database, or null.
     * A rollback there must still remove the pushed jobs, as it does in production.
     */
    private function databaseOverriddenByMemoryDsn(): ?string
    {
        if (($this->settings['dsn'] ?? null) !== 'memory:') {
            return null;
        }

        return $this->container->make(Store::class)->databaseOf(['dsn' => null] + $this->settings);
    }

    /** Returns the application's connection to the store's database, or null if a push cannot go through one. */
    private function sharedConnection(Native $native): ?Connection
    {
        return $this->emulatesDatabase || $this->hasSeparateFile
            ? null
            : $this->container->make(SharedDatabase::class)->connection($native, $this->database);
    }

    /** @param array<object|string> $jobs */
    public function bulk($jobs, $data = '', $queue = null, mixed ...$arguments)
    {
        foreach (array_chunk((array) $jobs, self::BULK_CHUNK_SIZE) as $chunk) {
            $this->enqueueChunk($chunk, $data, $queue);
        }
    }

    /**
     * @param list<object|string> $jobs
     * @param string|null $queue
     */
    private function enqueueChunk(array $jobs, mixed $data, mixed $queue): void
    {
        // Before Laravel 13, bulk() of the database driver joins the transaction and ignores after_commit.
        // @phpstan-ignore function.impossibleType (since Laravel 13)
        $mayWaitForCommit = $this->database === null || method_exists($this, 'partitionJobsByAfterCommit');
        $holdsJobs = $this->holdsJobs();
        $immediate = $held = $afterCommit = [];
        foreach ($jobs as $job) {
            $dispatch = $this->prepare($job, $data, $queue, $this->delayOf($job));
            if (is_object($job) && method_exists($job, 'assignJobId')) {
                $this->noteUncommitted($dispatch->payload); // The application does not learn the other jobs' ids.
            }
            if ($holdsJobs && self::mayBeHeld($job)) {
                $held[] = $dispatch;
            } elseif (!$mayWaitForCommit || !$this->shouldDispatchAfterCommit($job)) {
                $immediate[] = $dispatch;
            } elseif ($job instanceof ShouldBeUnique) {
                $this->enqueue($dispatch, $queue); // Laravel then releases its lock after a rollback.
            } else {
                $afterCommit[] = $dispatch;
            }
        }
        if ($immediate) {
            $this->enqueueBulk($immediate, $queue);
        }
        if ($held) {
            $this->enqueueBulk($held, $queue, hold: true);
        }
        if ($afterCommit) {
            $this->container->make('db.transactions')->addCallback(fn() => $this->enqueueBulk($afterCommit, $queue));
        }
    }

    /**
     * Pushes the jobs between their events.
     *
     * @param list<Dispatch> $dispatches
     * @param string|null $queue
     */
    private function enqueueBulk(array $dispatches, mixed $queue, bool $hold = false): void
    {
        foreach ($dispatches as $dispatch) {
            // @phpstan-ignore argument.type (Laravel itself passes null for the default queue)
            $this->raiseJobQueueingEvent($queue, $dispatch->job, $dispatch->payload, $dispatch->delay);
        }
        $write = function () use ($dispatches, $queue, $hold): void {
            foreach ($this->pushAll($dispatches, $queue, $hold) as $i => $id) {
                $dispatch = $dispatches[$i];
                $this->raiseJobQueuedEvent($queue, $id, $dispatch->job, $dispatch->payload, $dispatch->delay);
            }
        };
        if (!$this->deferIfNeeded($write)) {
            $write();
        }
    }

    /**
     * Pushes the jobs when the iteration begins. Yields their ids, and throws at the first job that was rejected.
     *
     * @param list<Dispatch> $dispatches
     * @param string|null $queue
     * @return \Generator<int, ?string>
     */
    private function pushAll(array $dispatches, mixed $queue, bool $hold): \Generator
    {
        [$ids, $hasReconnected] = $this->send(function ($producer, bool $hasReconnected) use (
            $dispatches,
            $queue,
            $hold,
        ) {
            $messages = $this->messagesOf($dispatches, $queue);
            $ids = $hold
                ? $this->heldJobs()->pushMany($messages, static fn($held) => self::pushMessages($producer, $held))
                : self::pushMessages($producer, $messages);

            return [$ids, $hasReconnected];
        });
        foreach ($ids as $i => $id) {
            if ($id instanceof DuplicateJob) {
                // After a lost connection, the duplicate is the job that the first push has stored. Otherwise the id is
                // taken by another job, and pushMessage() assigns a new one.
                $id = $hasReconnected ? $id->id : $this->pushMessage($this->messageOf($dispatches[$i], $queue), $hold);
            } elseif ($id instanceof \Throwable) {
                throw $id;
            }
            yield $i => $id;
        }
    }

    /**
     * @param list<Dispatch> $dispatches
     * @param string|null $queue
     * @return \Generator<int, Message>
     */
    private function messagesOf(array $dispatches, mixed $queue): \Generator
    {
        foreach ($dispatches as $dispatch) {
            yield $this->messageOf($dispatch, $queue);
        }
    }

    /**
     * @param iterable<Message> $messages
     * @return list<string|\Throwable> each job's id, or the error that has rejected it
     */
    private static function pushMessages(Native|TracedQueue $producer, iterable $messages): array
    {
        $results = [];
        $producer->pushMany(self::bulkItems($messages), static function (array $chunk) use (&$results): void {
            array_push($results, ...$chunk);
        });

        return $results;
    }

    /**
     * Yields each job in the form that pushMany() takes: [name, payload, ...options].
     *
     * @param iterable<Message> $messages
     */
    private static function bulkItems(iterable $messages): \Generator
    {
        foreach ($messages as $message) {
            $positional = [$message['job'], $message['payload']];
            unset($message['job'], $message['payload']);
            yield $positional + array_filter($message, static fn($value) => $value !== null);
        }
    }

    /** @return \DateTimeInterface|\DateInterval|int|null */
    private function delayOf(mixed $job): mixed
    {
        // @phpstan-ignore class.notFound, return.type (since Laravel 13)
        return $this->jobSetting($job, Delay::class, 'delay');
    }

    /** The value of a job's property or, since Laravel 13, of its attribute. */
    private function jobSetting(mixed $job, string $attribute, string $property): mixed
    {
        // @phpstan-ignore function.impossibleType (since Laravel 13)
        return is_object($job) && method_exists($this, 'getAttributeValue')
            ? $this->getAttributeValue($job, $attribute, $property)
            : $job->$property ?? null;
    }

    // ---- For workers and commands -----------------------------------------------------------------------------------

    public function pop($queue = null, mixed ...$arguments)
    {
        $this->container->make(WorkerListeners::class)->workOn((string) $this->connectionName);
        $transactions = $this->container->make(TransactionGuard::class);
        // A transaction that is open already, such as a test's, must not be taken for one that the job left open.
        $transactions->noteOuterTransactions();
        $queue = $this->getQueue($queue);
        $this->declareLimits();
        while (($job = $this->native()->reserve($queue, $this->retryAfter)) && JobInternals::hasDoneMark($job)) {
            $job->delete(); // It has called delete() in a pool that was then killed.
        }
        $job?->keepAlive();

        return $job ? new Job($this->container, $this, $job, $transactions) : null;
    }

    public function clear($queue = null, mixed ...$arguments): int
    {
        return $this->withoutDeletionListener(fn(Native $native) => $native->clear($this->getQueue($queue)));
    }

    /** @internal */
    public function deadJobActions(): DeadJobActions
    {
        return new DeadJobActions($this);
    }

    /** @internal Validates the configured limits, and has this connection's workers keep them stored. */
    public function declareLimits(): void
    {
        $store = $this->native();
        if ($this->hasDeclaredLimits) {
            return;
        }
        // An entry has no values if they come from environment variables that are not set.
        $limits = array_filter(
            array_map(Arr::whereNotNull(...), $this->settings['limits'] ?? []),
            static fn(array $limit) => Arr::except($limit, ['queue', 'group', 'name', 'tag', 'arg']) !== [],
        );
        try {
            // @phpstan-ignore argument.type (Settings has checked the limits)
            ConfiguredLimits::declare($store, $limits, 'Laravel', self::PREFIX);
        } catch (\ValueError $e) {
            throw new \InvalidArgumentException("Invalid configuration: {$e->getMessage()}", previous: $e);
        }
        $this->hasDeclaredLimits = true;
    }

    /**
     * @internal
     * @return array<string, mixed> the settings that are options of JobQueue\Worker
     */
    public function workerOptions(): array
    {
        /** @var array<string, mixed> */
        return Arr::whereNotNull(Arr::only($this->settings, ['keep_done', 'long_wait']));
    }

    /**
     * The name of a pool in the store. It contains the application's name, because applications may share a store.
     *
     * @internal
     */
    public function poolName(string $name): string
    {
        /** @var string|null $application */
        $application = $this->container->make('config')->get('app.name');

        return self::PREFIX . Str::slug((string) $application, language: null) . ":$name";
    }

    /**
     * Calls $delete with the store, and leaves failed_jobs and locks alone, as Laravel's own commands do.
     *
     * @internal
     * @param \Closure(Native): int $delete
     */
    public function withoutDeletionListener(\Closure $delete): int
    {
        $native = $this->native();
        QueueInternals::setDeletionListener($native, null);
        try {
            return $delete($native);
        } finally {
            self::listenToDeletions($native);
        }
    }

    private static function listenToDeletions(Native $native): void
    {
        // @phpstan-ignore argument.type (the extension passes a list of JobInfo)
        QueueInternals::setDeletionListener($native, static fn(array $jobs) => app(DeletionListener::class)($jobs));
    }

    /**
     * Hides the properties that lead to passwords. dump() would still show a property that is only left out.
     *
     * @return array<mixed>
     */
    public function __debugInfo(): array
    {
        // These are PHP's internal names of a private property and two protected ones.
        $hidden = ["\0" . self::class . "\0settings", "\0*\0config", "\0*\0container"];

        return array_fill_keys($hidden, '***') + get_mangled_object_vars($this);
    }

    // ---- Jobs with steps --------------------------------------------------------------------------------------------

    public function getJobTries($job, mixed ...$arguments)
    {
        return parent::getJobTries($job, ...$arguments) ??
            (Job::hasSteps($job instanceof CallQueuedListener ? $job->class : $job) ? self::STEP_TRIES : null);
    }

    /**
     * Sends a signal, which the job receives from waitFor(). Like a dispatch, it joins an open transaction or
     * takes effect when that has ended.
     *
     * @param string $id the result of the job's jobId()
     * @param string|null $key makes the job ignore later signals with the same key
     * @return bool false if the job has ended. A failed job still receives the signal if it is retried.
     * @throws NotFound there is no key, and the job does not exist or is done
     */
    public function signal(string $id, string $name, mixed $value = null, ?string $key = null): bool
    {
        $native = $this->native();
        [$value, $isJobActive] = $this->signalPreparer()->prepare(
            $native,
            $this->sharedConnection($native),
            $id,
            $value,
        );
        $send = fn() => $this->send(fn($producer) => $producer->signal($id, $name, $value, key: $key), traced: false);
        if ($this->shouldDispatchAfterCommit(null)) {
            $this->container->make('db.transactions')->addCallback($send);
        } elseif ($this->mustWait()) {
            $this->container->make(DispatchBuffer::class)->addSignal($send, (string) $this->connectionName, $name);
        } elseif (!$this->deferIfNeeded($send)) {
            return $send();
        }

        // The signal waits for the transaction, so the result is a prediction.
        return $isJobActive;
    }

    /**
     * Returns the newest value that a running step of the job, or of its single child job, has passed to
     * Step::preview(), or null. The preview of an encrypted job is decrypted.
     *
     * @param string $id the result of the job's jobId()
     */
    public function preview(string $id): mixed
    {
        return EncryptedStep::decrypt($this->native()->preview($id));
    }
}
