<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\DuplicateJob;
use JobQueue\Internal\Arguments;
use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\JobInfo;
use JobQueue\LeaseLost;
use JobQueue\NotFound;
use JobQueue\NotRetryable;
use JobQueue\PayloadException;
use JobQueue\Queue;
use JobQueue\QueueException;
use JobQueue\RecordedException;
use JobQueue\State;
use JobQueue\Stats;
use JobQueue\Symfony\Pool\MissingOutcome;
use JobQueue\Symfony\Steps\StepValues;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\MessageDecodingFailedStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Stamp\SerializedMessageStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\MessageCountAwareInterface;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\SetupableTransportInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * A Messenger transport for one queue of a store (the database that holds the queues). Each message is one job, whose
 * payload PayloadBuilder describes.
 *
 * Unlike Messenger's own transports, it retries a message as the same job, and can keep one that has failed for good as
 * a "dead" job (see OutcomeListener). The stored message then lacks the stamps of its earlier attempts, so receive()
 * rebuilds them from the job's counters, its last error and its progress note, a short text stored with the job.
 *
 * Each received envelope has a JobStamp, on which the bundle's middleware and listeners record how the attempt went.
 * This class reads the stamp to settle the job, that is, to store its outcome.
 *
 * A handler can use the service Steps to store the results of its parts (steps) with the job, to register functions
 * that reverse them (undos), and to send child messages and wait for their results. A child's job has a `flowId`.
 *
 * The sections are: sending, support for steps, preparing a push or retry, receiving, settling, inspecting, helpers.
 *
 * Every method throws TransportException if the store fails. A forked process can keep using the object.
 */
final class Transport implements
    TransportInterface,
    ListableReceiverInterface,
    MessageCountAwareInterface,
    SetupableTransportInterface
{
    /** Job names are this prefix and the message's class, such as symfony:App\Message\SendInvoice. */
    public const PREFIX = 'symfony:';

    /** @internal begins the part of the progress note that lists the handlers that have succeeded, one on each line */
    public const HANDLED_BY = "Handled by:\n";

    /**
     * @internal begins the optional first line of the progress note, which has the code of the last exception as JSON.
     *     The store's own record of an error has no field for the code.
     */
    public const ERROR_CODE = 'Error code: ';

    private const PAGE_SIZE = 100;

    /** The number of tags that a job can have. */
    private const MAX_TAGS = 16;

    /** The size of a progress note. */
    private const MAX_NOTE_BYTES = 1024;

    /** The stamps that differ between attempts but need not be stored, because receive() or the bus adds them again. */
    private const ATTEMPT_STAMPS = [
        BusNameStamp::class,
        DelayStamp::class,
        ErrorDetailsStamp::class,
        HandledStamp::class,
        RedeliveryStamp::class,
        SerializedMessageStamp::class,
        TransportMessageIdStamp::class,
    ];

    /**
     * @internal use TransportFactory
     * @param string $storeKey identifies the connection (DSN and options), which the transports of one pool must share
     * @param string $location identifies the data (DSN, prefix and schema), which different connections may share
     * @param float $redeliverTimeout seconds until the message of a killed worker, or one that a listener skipped, is
     *     delivered again
     * @param int $maxCrashes the number of crashes after which a message fails for good, or 0. The store's own limit is
     *     one higher, which leaves a delivery for reporting the failure to Messenger.
     * @param bool $tracing whether sending and handling a message create OpenTelemetry spans
     */
    public function __construct(
        public readonly Queue $store,
        public readonly string $storeKey,
        public readonly string $location,
        public readonly string $queue,
        public readonly float $redeliverTimeout,
        private readonly int $maxCrashes,
        private readonly Sender $sender,
        private readonly SerializerInterface $serializer,
        private readonly PayloadBuilder $payloads,
        private readonly LoggerInterface $logger,
        public readonly bool $tracing = false,
    ) {}

    // ---- Sending ----------------------------------------------------------------------------------------------------

    /** Pushes a new job. If Messenger sends a received message for a retry, its existing job is retried instead. */
    public function send(Envelope $envelope, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        // While Messenger's retry listener runs, `errorBeingRetried` holds the error of the attempt.
        if ($stamp?->errorBeingRetried && $stamp->transport === $this && $stamp->job) {
            $this->retryJob($stamp, $stamp->job, $envelope);

            return $envelope;
        }
        $id = $this->pushJob($envelope, $stamp);

        return $envelope->with(new TransportMessageIdStamp($id));
    }

    /** Returns the job to its queue. Unlike a copy, it keeps its id, history, unique key and place in its group. */
    private function retryJob(JobStamp $stamp, Job $job, Envelope $envelope): void
    {
        // The stored results of steps fit the original message, so a job with steps ignores changes to the message.
        $usesSteps = $stamp->stepHandler !== null;
        if (!$stamp->settled && !$usesSteps) {
            $this->reviseIfChanged($job, $envelope);
        }
        $this->release(
            $stamp,
            self::delaySeconds($envelope),
            $stamp->previousAttemptError ?? self::causeOf($stamp->errorBeingRetried),
        );
    }

    /** Pushes a new job and returns its id. The copy of a received message inherits the context of $origin's job. */
    private function pushJob(Envelope $envelope, ?JobStamp $origin): string
    {
        [$class, $payload] = $this->encode($envelope);
        $delay = self::delaySeconds($envelope);
        // The job has unlimited tries (0), because Messenger's retry strategy decides when to give up.
        $options = ['queue' => $this->queue, 'tries' => 0, 'context' => $origin->job->context ?? []];
        // This key marks an operator's rerun of a finished job, and makes decode() drop the stamps of earlier attempts.
        // A copy must keep those stamps.
        unset($options['context']['$rerun_of']);
        $options += PayloadBuilder::options($envelope);

        // A failure transport must keep every message, whatever its unique key.
        $isFailureCopy = $envelope->last(SentToFailureTransportStamp::class) !== null;
        $declared = JobOptions::of($envelope);
        $options += $isFailureCopy
            ? ['delay' => $delay, 'tags' => $declared->tags]
            : self::pushOptions($declared, $class, $delay);
        // On the Doctrine transport, a negative delay puts a message ahead.
        $hasNegativeDelay = ($envelope->last(DelayStamp::class)?->getDelay() ?? 0) < 0;
        $options['priority'] ??= $hasNegativeDelay ? 1 : null;

        // An independent push joins no transaction. A failure copy must not roll back, because its original is deleted.
        return $this->translateErrors(
            fn() => $this->sender->push(self::PREFIX . $class, $payload, $options, independent: $isFailureCopy),
        );
    }

    private static function delaySeconds(Envelope $envelope): int|float
    {
        return max(0, $envelope->last(DelayStamp::class)?->getDelay() ?? 0) / 1000;
    }

    // ---- Support for steps ------------------------------------------------------------------------------------------

    /**
     * Returns the arguments with which Steps pushes the message as a child of the running job.
     *
     * @internal
     * @return array<mixed> [name, payload, ...options], as Job::callAll() takes them
     */
    public function describeChild(Envelope $envelope): array
    {
        [$class, $payload] = $this->encode($envelope);
        $delay = self::delaySeconds($envelope);
        $options = array_filter(
            self::pushOptions(JobOptions::of($envelope), $class, $delay),
            static fn(mixed $value) => $value !== null,
        );
        $options += PayloadBuilder::options($envelope);

        return [self::PREFIX . $class, $payload, 'queue' => $this->queue, 'tries' => 0] + $options;
    }

    /** @internal Sends a value that the job $id can wait for. Joins an open transaction on the store's database. */
    public function signal(string $id, string $name, mixed $value, ?string $key): bool
    {
        return $this->sender->signal($id, $name, $value, $key);
    }

    /** @internal Returns whether messages and signals wait for the commit of Doctrine's open transactions. */
    public function waitsForCommit(): bool
    {
        return $this->sender->waitsForCommit();
    }

    /** @internal Returns the converter between the results of steps or children and their stored form. */
    public function stepValues(): StepValues
    {
        return new StepValues($this->serializer);
    }

    /** @return array{string, array<string, mixed>} the message's class and the job's payload */
    private function encode(Envelope $envelope): array
    {
        // The name of an anonymous class contains a NUL byte.
        return [explode("\0", $envelope->getMessage()::class)[0], $this->payloads->build($envelope)];
    }

    /**
     * Returns whether a failed job must stay as a dead job although the failure transport gets a copy. The copy lacks
     * the job's steps, its signals and the link to its parent. If the store cannot be read, the job stays.
     *
     * @internal
     */
    public function mustKeep(JobStamp $stamp): bool
    {
        try {
            return $stamp->job &&
                ($stamp->stepHandler !== null || $stamp->job->flowId !== null || $this->store->steps($stamp->id));
        } catch (QueueException) {
            return true;
        }
    }

    /**
     * Returns whether the job has been cancelled, or false if the store fails. It asks the store, because
     * Job::isCancelled() may be a second out of date.
     *
     * @internal
     */
    public function isCancelled(string $id): bool
    {
        try {
            $info = $this->store->find($id);

            return $info && ($info->cancel || $info->reason === 'cancelled');
        } catch (QueueException) {
            return false;
        }
    }

    // ---- Preparing a push or retry ----------------------------------------------------------------------------------

    /**
     * Translates a message's options into arguments of Queue::push(). A debounced message is a delayed unique job that
     * each further dispatch replaces.
     *
     * @return array<string, mixed>
     */
    private static function pushOptions(JobOptions $job, string $class, float $delay): array
    {
        $options = ['delay' => $delay, 'priority' => $job->priority, 'group' => $job->group, 'tags' => $job->tags];
        $options['unique'] = $job->key($class);
        if ($job->debounce === null) {
            return $options;
        }

        return ['delay' => max($delay, $job->debounce), 'onDuplicate' => 'replace', 'maxWait' => $job->maxWait] +
            $options;
    }

    /** If the attempt has changed the message or its stamps, makes the next release() replace the job's payload. */
    private function reviseIfChanged(Job $job, Envelope $envelope): void
    {
        $stored = $this->decode($job);
        if ($this->canRebuild($envelope, $stored)) {
            return;
        }
        // Leave out the stamps that Messenger has added for retries. receive() adds the job's failures to the stored
        // retry count, so storing the current count would count each failure twice.
        foreach ([DelayStamp::class, ErrorDetailsStamp::class, RedeliveryStamp::class] as $class) {
            $envelope = $envelope->withoutAll($class)->with(...$stored->all($class));
        }
        $old = JobOptions::of($stored);
        $new = JobOptions::of($envelope);
        $options = PayloadBuilder::options($envelope) + [
            'priority' => $new->priority,
            // Null keeps the group. Setting it again would cost the job its place among messages that run in order.
            'group' => $new->group === $old->group ? null : $new->group,
            'tags' => array_slice(array_unique([...$job->tags, ...$new->tags]), 0, self::MAX_TAGS),
        ];
        [, $payload] = $this->encode($envelope);
        $this->translateErrors(static fn() => JobInternals::revise($job, [$job->name, $payload] + $options));
    }

    /**
     * Returns whether receive() can rebuild the envelope from the job. It cannot if the attempt changed the message or
     * added a stamp.
     */
    private function canRebuild(Envelope $envelope, Envelope $stored): bool
    {
        $withoutAttemptStamps = fn(Envelope $whole) => $this->serializer->encode(
            array_reduce(
                self::ATTEMPT_STAMPS,
                static fn(Envelope $rest, string $class) => $rest->withoutAll($class),
                $whole,
            ),
        );

        // HandledStamps are rebuilt from the progress note. That fails if the note is too long, or if the attempt has
        // removed a HandledStamp that is in the stored message, because the note can only add stamps.
        $noteFits = strlen(self::noteOf($envelope)) <= self::MAX_NOTE_BYTES;
        $removedHandlers = array_diff(self::succeededHandlers($stored), self::succeededHandlers($envelope));

        return $noteFits && !$removedHandlers && $withoutAttemptStamps($envelope) === $withoutAttemptStamps($stored);
    }

    /**
     * Returns the progress note, with the last exception's code and the handlers that later attempts skip:
     *
     *     Error code: 503
     *     Handled by:
     *     App\Handler\SendInvoice::__invoke
     *
     * @internal
     */
    public static function noteOf(Envelope $envelope): string
    {
        $code = $envelope->last(ErrorDetailsStamp::class)?->getExceptionCode();
        $stamp = $envelope->last(JobStamp::class);
        // `stepHandler` names the handler that uses steps. Later attempts must not skip it if it has called
        // Steps::fail(), or if it has undos, which can run only inside that handler.
        $unfinished = $stamp?->hasUndos || $stamp?->explicitFailure ? [(string) $stamp->stepHandler] : [];
        $handlers = array_diff(self::succeededHandlers($envelope), $unfinished);

        return ($code ? self::ERROR_CODE . json_encode($code) . "\n" : '') .
            ($handlers ? self::HANDLED_BY . implode("\n", $handlers) : '');
    }

    /** @return array<string> */
    private static function succeededHandlers(Envelope $envelope): array
    {
        return array_map(
            static fn(HandledStamp $handled) => $handled->getHandlerName(),
            $envelope->all(HandledStamp::class),
        );
    }

    /** Unwraps Messenger's exception to the handler's own, which has the useful class and stack trace. */
    private static function causeOf(?\Throwable $error): ?\Throwable
    {
        if (!($error instanceof HandlerFailedException)) {
            return $error;
        }
        $cause = $error->getPrevious() ?? $error;

        // SuspensionBoundary wraps a NotRetryable error once more, to keep Messenger from retrying it.
        return $cause instanceof UnrecoverableMessageHandlingException && $cause->getPrevious() instanceof NotRetryable
            ? $cause->getPrevious()
            : $cause;
    }

    // ---- Receiving --------------------------------------------------------------------------------------------------

    /**
     * @param int $fetchSize a hint of Symfony 8.1, which is ignored
     * @return list<Envelope> at most one. It stays reserved until it is acknowledged or rejected, or the envelope is
     *     destroyed.
     */
    public function get(int $fetchSize = 1, mixed ...$arguments): array
    {
        return $this->translateErrors(function (): array {
            while ($job = $this->store->reserve($this->queue, $this->redeliverTimeout)) {
                $job->keepAlive();
                $envelope = $this->receive($job);
                if ($envelope) {
                    return [$envelope];
                }
            }

            return [];
        });
    }

    /**
     * Returns the envelope of a reserved job. If it cannot be decoded, makes the job dead and returns null.
     *
     * @internal
     */
    public function receive(Job $job): ?Envelope
    {
        try {
            $envelope = $this->decode($job);
            Arguments::maskSensitive($job, $envelope);
            $stamp = new JobStamp($this, $job->id, $job);
            $envelope = $envelope->with($stamp);
        } catch (\Throwable $e) {
            $this->logger->critical('Cannot decode message {id}: {error}', [
                'id' => $job->id,
                'error' => $e->getMessage(),
                'exception' => $e,
            ]);
            // The undos of its steps stay pending, because no handler can run without the message.
            $job->fail($e, undo: false);

            return null;
        }

        // `fence` counts all deliveries of the job. A first delivery has no earlier attempts to look up.
        $info = $job->fence > 1 ? $this->info($job->id) : null;
        $stamp->previousAttemptError = $this->unreportedAbort($job, $info);
        $envelope = self::withRetryStamps($envelope, $job, $info, $stamp->previousAttemptError);

        return self::withHandledStamps($envelope, $info->progress['note'] ?? '');
    }

    /**
     * Adds the retry count and the last error, as Messenger would have done when sending the message for a retry.
     *
     * @param \Throwable|null $abort a timeout or crash that Messenger has yet to see, from unreportedAbort()
     */
    private static function withRetryStamps(Envelope $envelope, Job $job, ?JobInfo $info, ?\Throwable $abort): Envelope
    {
        // The store has counted an aborted attempt as a failure already, but Messenger is only about to see it.
        $retries = $job->failures - ($abort instanceof AttemptAbortedException ? 1 : 0);
        // Requeuing a dead job resets `deliveries` and `failures`, but not `fence`. The message then gets all of its
        // retries again, so the count in its stored envelope is ignored.
        $wasRequeued = $job->fence > $job->deliveries;
        if ($wasRequeued || $retries) {
            $storedRetries = $wasRequeued ? 0 : RedeliveryStamp::getRetryCountFromEnvelope($envelope);
            $envelope = $envelope->with(new RedeliveryStamp($retries + $storedRetries));
        }
        $error = $info?->lastError;
        if ($retries && $error) {
            $envelope = $envelope->with(
                new ErrorDetailsStamp($error['class'] ?? AttemptAbortedException::class, 0, (string) $error['message']),
            );
        }

        return $envelope;
    }

    /** Adds a HandledStamp for each handler in the progress note (see noteOf()), which makes Messenger skip it. */
    private static function withHandledStamps(Envelope $envelope, string $note): Envelope
    {
        $headingAndHandlers = explode("\n", (string) strstr($note, self::HANDLED_BY));
        $handlers = array_slice($headingAndHandlers, 1);

        return $envelope->with(
            ...array_map(
                static fn(string $name) => new HandledStamp(null, $name),
                array_diff($handlers, self::succeededHandlers($envelope)),
            ),
        );
    }

    /**
     * Messenger cannot see an attempt fail if the process times out or crashes. After such an "abort", the next
     * delivery calls no handler. AbortMiddleware throws an error instead, so that Messenger's retry strategy applies.
     *
     * Returns the error that this delivery must report instead of calling the handlers, or null. The causes are too
     * many crashes, or a last attempt that timed out, called exit() or got no outcome from its batch handler.
     */
    private function unreportedAbort(Job $job, ?JobInfo $info): ?\Throwable
    {
        $last = array_slice($info->history ?? [], -1)[0] ?? null;
        $outcome = $last['outcome'] ?? null;
        if ($this->maxCrashes && $job->crashes >= $this->maxCrashes) {
            $cause = isset($last['message']) ? " Last error: {$last['message']}" : '';

            return RecordedException::applyTrace(
                new MessageCrashedException("The process that handled the message crashed $job->crashes times.$cause"),
                $outcome === 'crashed' ? $info?->lastError : null,
            );
        }
        $class = $info->lastError['class'] ?? null;
        // The delivery that reports an abort adds no history entry, so the history still ends with the abort. It does
        // replace the job's last error, however. If the two classes differ, Messenger has already seen this abort.
        $wasReported = $class !== ($last['class'] ?? null);
        $message = match (true) {
            $job->failures === 0, $wasReported => null,
            $outcome === 'timed_out' => AttemptAbortedException::TIMED_OUT,
            $outcome === 'exited' => 'The handler ended its process, for example with exit().',
            $class === MissingOutcome::class => $info->lastError['message'] ?? '',
            default => null,
        };

        return $message === null
            ? null
            : RecordedException::applyTrace(new AttemptAbortedException($message), $info?->lastError);
    }

    // ---- Settling ---------------------------------------------------------------------------------------------------

    /**
     * Removes the message, or keeps it as a dead job if JobStamp::$deadJobError is set. The stamp determines the
     * outcome, so reject() does the same. An envelope from all() or find() is not reserved, and its stamp has no `job`.
     */
    public function ack(Envelope $envelope, mixed ...$arguments): void
    {
        $stamp = self::stampOf($envelope);
        $failure = self::causeOf($stamp->deadJobError);
        $this->settle($stamp, function () use ($stamp, $envelope, $failure): void {
            if ($stamp->job !== null) {
                self::finishReserved($stamp, $stamp->job, $envelope, $failure);
            } elseif ($failure !== null) {
                return; // A failed message that is not reserved stays where it is.
            } elseif ($stamp->dead) {
                $this->store->forget($stamp->id);
            } else {
                $this->removeWaiting($stamp->id);
            }
        });
    }

    /**
     * Ends a job that this process has received: as a dead job with $failure, and otherwise as finished.
     *
     * With `undo: false`, the job dies at once, without reversing its steps. If the handler had asked for a rollback,
     * SuspensionBoundary would have run the undos before Messenger saw the failure.
     */
    private static function finishReserved(JobStamp $stamp, Job $job, Envelope $envelope, ?\Throwable $failure): void
    {
        if ($failure !== null) {
            $job->fail($failure, undo: false);
        } elseif ($job->flowId !== null) {
            self::finishChild($stamp, $job, $envelope);
        } else {
            // A failed message can be deleted too, for example after it was copied to a failure transport.
            $job->delete(self::causeOf($stamp->attemptError));
        }
    }

    /** Deletes a job that this process has not reserved. It cancels the job first, in case a worker has taken it. */
    private function removeWaiting(string $id): void
    {
        try {
            // This dry run throws if the job has pending undos. Cancelling would run them instead of removing the job.
            $this->store->forget($id, state: 'waiting', dryRun: true);
        } catch (NotFound) {
            // The job is no longer waiting, but it may be running.
        }
        if ($this->store->cancel($id)) {
            $this->store->forget($id);
        }
    }

    /** @internal Returns the first result of a handler that is not null. */
    public static function resultOf(Envelope $envelope): mixed
    {
        return array_reduce(
            $envelope->all(HandledStamp::class),
            static fn(mixed $result, HandledStamp $handled) => $result ?? $handled->getResult(),
        );
    }

    /** Stores the result for the parent. A child that was rejected must not look successful. */
    private static function finishChild(JobStamp $stamp, Job $job, Envelope $envelope): void
    {
        try {
            $stamp->result = $stamp->transport->stepValues()->pack(self::resultOf($envelope));
            if ($stamp->attemptError !== null) {
                $job->fail(self::causeOf($stamp->attemptError) ?? $stamp->attemptError, undo: false);
            } elseif ($stamp->workerStoresResult) {
                $job->delete(); // The worker is jobqueue:work, which stores $stamp->result itself.
            } else {
                $job->done($stamp->result);
            }
        } catch (PayloadException $e) {
            $job->fail($e, undo: false);
        }
    }

    /**
     * Deletes a message of which Messenger has sent a copy. A message that has failed for good without one becomes a
     * dead job.
     */
    public function reject(Envelope $envelope, mixed ...$arguments): void
    {
        $this->ack($envelope);
    }

    /** @internal Returns a message to its queue, unless it has an outcome. With $error, the attempt has failed. */
    public function release(JobStamp $stamp, float $delay, ?\Throwable $error = null): void
    {
        $this->settle($stamp, static fn() => $stamp->job?->release($delay, $error));
    }

    /**
     * @internal Releases a job whose handler has to wait, for example for a child or a rate limit ($throttled).
     *     The next run skips the handlers that have a HandledStamp.
     */
    public function suspend(JobStamp $stamp, Envelope $envelope, ?Throttled $throttled): void
    {
        $this->settle($stamp, static function () use ($stamp, $envelope, $throttled): void {
            $note = self::noteOf($envelope);
            if ($note !== '') {
                $stamp->job?->progress(0, $note);
            }
            if ($throttled) {
                $stamp->job?->throttle(max(0, $throttled->seconds));
            } else {
                $stamp->job?->release();
            }
        });
    }

    /**
     * @internal Requeues a dead job. Returns false if another client has requeued or deleted it.
     * @throws DuplicateJob|\ValueError the store refuses the retry
     */
    public function requeue(string $id): bool
    {
        try {
            return $this->translateErrors(fn() => $this->store->retry($id, state: State::Dead) > 0);
        } catch (TransportException $e) {
            $cause = $e->getPrevious();
            if ($cause instanceof NotFound) {
                return false;
            }

            throw $cause instanceof DuplicateJob ? $cause : $e;
        }
    }

    // ---- Inspecting and setting up the queue ------------------------------------------------------------------------

    /** Counts the messages that can be received now, as the Doctrine transport does. */
    public function getMessageCount(mixed ...$arguments): int
    {
        $count = $this->sender->countInTransaction($this->queue);
        if ($count !== null) {
            return $count;
        }
        $stats = $this->stats();

        // A blocked job is due, and only waits for a limit.
        return $stats->ready + $stats->blocked;
    }

    /**
     * Lists the messages that can be received now, without reserving them.
     *
     * @return \Generator<int, Envelope>
     */
    public function all(?int $limit = null, mixed ...$arguments): \Generator
    {
        $limit ??= PHP_INT_MAX;
        foreach ([State::Ready, State::Blocked] as $state) {
            foreach ($this->jobs($state) as $info) {
                if ($limit-- <= 0) {
                    return;
                }
                yield $this->inspect($info);
            }
        }
    }

    public function find(mixed $id, mixed ...$arguments): ?Envelope
    {
        $info = $this->info($id);

        return $info && !in_array($info->state, [State::Done, State::Dead], true) ? $this->inspect($info) : null;
    }

    public function setup(mixed ...$arguments): void
    {
        $this->translateErrors($this->store->migrate(...));
    }

    /** @internal */
    public function stats(): Stats
    {
        // Only the current counts are needed, and no minutes of history.
        return $this->translateErrors(fn() => $this->store->stats($this->queue, minutes: 0));
    }

    /** @internal Returns the job with this id if it is in this transport's queue. */
    public function info(mixed $id): ?JobInfo
    {
        try {
            $info = is_string($id) ? $this->translateErrors(fn() => $this->store->find($id)) : null;
        } catch (\ValueError) {
            return null; // No job can have such an id.
        }

        return $info?->queue === $this->queue ? $info : null;
    }

    /**
     * @internal
     * @return \Generator<int, JobInfo>
     */
    public function jobs(State $state): \Generator
    {
        $after = null;
        // Messenger's interactive commands start a new listing for each message, so the first page is small.
        while (
            $page = $this->translateErrors(
                fn() => $this->store->jobs($this->queue, $state, $after === null ? 2 : self::PAGE_SIZE, $after),
            )
        ) {
            foreach ($page as $info) {
                yield $info;
                $after = $info->cursor;
            }
        }
    }

    /** @internal Returns the envelope of a job that is not reserved, even if the job cannot be decoded. */
    public function inspect(JobInfo $info): Envelope
    {
        try {
            $envelope = $this->decode($info);
        } catch (\Throwable $e) {
            $message = new UndecodableMessage($info->name, $e->getMessage());
            $envelope = new Envelope($message, [
                new MessageDecodingFailedStamp(),
                new TransportMessageIdStamp($info->id),
            ]);
        }

        return $envelope->with(new JobStamp($this, $info->id, dead: $info->state === State::Dead));
    }

    // ---- Helpers ----------------------------------------------------------------------------------------------------

    /** Returns the envelope that is stored in the job's payload, with the job's id. Throws if it cannot be decoded. */
    private function decode(Job|JobInfo $job): Envelope
    {
        $payload = $job->payload;
        if (!is_array($payload) || !is_string($payload['body'] ?? null) || !is_array($payload['headers'] ?? [])) {
            throw new MessageDecodingFailedException(
                "Job $job->id ($job->name) is not a message: its payload must be {body, headers}.",
            );
        }

        unset($payload['$arguments']); // This entry serves only to display and find the job.
        /** @var array{body: string, headers?: array<string, string>} $payload */
        $envelope = $this->serializer->decode($payload);
        // Since Symfony 8.1, a serializer returns its error as the message instead of throwing it. But an error with a
        // RedeliveryStamp was decoded correctly: Messenger has sent it here as a failed message.
        $error = $envelope->getMessage();
        if ($error instanceof MessageDecodingFailedException && !$envelope->last(RedeliveryStamp::class)) {
            throw $error;
        }
        if (self::hasStampsOfEarlierJob($job, $envelope)) {
            foreach ([ErrorDetailsStamp::class, HandledStamp::class, RedeliveryStamp::class] as $class) {
                $envelope = $envelope->withoutAll($class);
            }
        }

        return $envelope->withoutAll(TransportMessageIdStamp::class)->with(new TransportMessageIdStamp($job->id));
    }

    /**
     * An operator can rerun a finished job, which pushes a new job with the same payload. That payload may still have
     * the stamps of the old job's attempts, until reviseIfChanged() stores an envelope with the new job's id.
     */
    private static function hasStampsOfEarlierJob(Job|JobInfo $job, Envelope $envelope): bool
    {
        return isset($job->context['$rerun_of']) &&
            $envelope->last(TransportMessageIdStamp::class)?->getId() !== $job->id;
    }

    /**
     * Stores the job's outcome by calling $operation, unless it is settled already. If the store is down, this keeps
     * trying for as long as the job stays reserved, because giving up would run the message again.
     */
    private function settle(JobStamp $stamp, \Closure $operation): void
    {
        $deadline = microtime(true) + ($stamp->job ? $this->redeliverTimeout : 0);
        while (!$stamp->settled) {
            try {
                if ($stamp->previousAttemptError && $stamp->attemptError && $stamp->job) {
                    // This delivery has only reported an earlier attempt, so it must not count as another one.
                    JobInternals::markNotAttempted($stamp->job);
                }
                $operation();
            } catch (NotFound) {
                // Another client has received, requeued or deleted the job in the meantime.
            } catch (LeaseLost) {
                $this->logger->warning('Message {id} was delivered again, because its lease could not be renewed.', [
                    'id' => $stamp->id,
                ]);
            } catch (QueueException $e) {
                if (!$e->isRetryable() || microtime(true) > $deadline) {
                    throw new TransportException($e->getMessage(), 0, $e);
                }
                $this->logger->error('Cannot store the outcome of message {id} yet: {error}', [
                    'id' => $stamp->id,
                    'error' => $e->getMessage(),
                ]);
                sleep(1);
                continue;
            }
            $stamp->settled = true;
        }
    }

    /** @internal */
    public static function stampOf(Envelope $envelope): JobStamp
    {
        return $envelope->last(JobStamp::class) ??
            throw new LogicException('The envelope was not received from a jobqueue transport.');
    }

    /**
     * Returns the result of $operation, and turns an error of the store into Messenger's TransportException.
     *
     * @template T
     * @param \Closure(): T $operation
     * @return T
     */
    private function translateErrors(\Closure $operation): mixed
    {
        try {
            return $operation();
        } catch (QueueException $e) {
            throw new TransportException(
                str_replace('jobqueue migrate', 'messenger:setup-transports', $e->getMessage()),
                0,
                $e,
            );
        }
    }
}
