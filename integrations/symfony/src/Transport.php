<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Internal\Arguments;
use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\JobInfo;
use JobQueue\LeaseLost;
use JobQueue\NotFound;
use JobQueue\NotRetryable;
use JobQueue\Queue;
use JobQueue\QueueException;
use JobQueue\Shared\JobChange;
use JobQueue\State;
use JobQueue\Symfony\Failure\EarlierAttempts;
use JobQueue\Symfony\Failure\PayloadReviser;
use JobQueue\Symfony\Failure\ProgressNote;
use JobQueue\Symfony\Steps\ChildResult;
use JobQueue\Symfony\Steps\StepValues;
use JobQueue\Symfony\Transport\PayloadBuilder;
use JobQueue\Symfony\Transport\Sender;
use JobQueue\Symfony\Transport\StoredJobs;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Middleware\DecodeFailedMessageMiddleware;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\MessageDecodingFailedStamp;
use Symfony\Component\Messenger\Stamp\MessageIdStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\MessageCountAwareInterface;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\SetupableTransportInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * A Messenger transport for one queue of a store. Each message is one job, whose payload PayloadBuilder describes.
 *
 * Messenger does not tell a transport how an attempt went. So each received envelope has a JobStamp, on which the
 * bundle's listeners note that. This class reads the stamp to settle the job. After any failure the stamp has
 * `attemptError`, and two more fields decide what follows:
 *
 *     the message                        Messenger calls    the stamp has       the job
 *     succeeds                           ack()                                  is removed
 *     fails, and is retried              send(), reject()   errorBeingRetried   returns to its queue
 *     is copied to a failure transport   reject()                               is removed
 *     fails for good, and must be kept   reject()           deadJobError        stays as a "dead" job
 *
 * A retry is thus the same job, unlike on Messenger's own transports. send() settles it, and reject() does nothing.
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

    /** @internal */
    public readonly StoredJobs $jobs;

    /**
     * @internal
     * @var (\Closure(Job): void)|null called before a message becomes a dead job
     */
    public ?\Closure $beforeDeadJob = null;

    /**
     * @internal
     * @var (\Closure(): void)|null called after a message has become a dead job
     */
    public ?\Closure $onDeadJob = null;

    private readonly PayloadReviser $reviser;

    /**
     * @internal use TransportFactory
     * @param string $storeKey identifies the connection (DSN and options), which the transports of one pool must share
     * @param string $location identifies the data (DSN, prefix and schema), which different connections may share
     * @param string|null $database identifies the server's database or the file, whatever the options; null in memory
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
        public readonly ?string $database,
        public readonly string $queue,
        public readonly float $redeliverTimeout,
        private readonly int $maxCrashes,
        private readonly Sender $sender,
        private readonly SerializerInterface $serializer,
        private readonly PayloadBuilder $payloads,
        public readonly LoggerInterface $logger,
        public readonly bool $tracing = false,
        public readonly bool $setsKeepDead = false,
    ) {
        $this->jobs = new StoredJobs($store, $queue);
        $this->reviser = new PayloadReviser($serializer, $payloads);
    }

    /** Pushes a new job. If Messenger sends a received message for a retry, its existing job is retried instead. */
    public function send(Envelope $envelope, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        if ($stamp?->errorBeingRetried && $stamp->transport === $this && $stamp->job) {
            $this->retryJob($stamp, $stamp->job, $envelope);

            return $envelope;
        }
        $id = $this->pushJob($envelope, $stamp);

        return $envelope->with(new TransportMessageIdStamp($id));
    }

    /**
     * Pushes a new job and returns its id. $origin is set if this is the copy of a received message, as for a failure
     * transport. The copy inherits the context of the original's job.
     */
    private function pushJob(Envelope $envelope, ?JobStamp $origin): string
    {
        [$class, $payload] = $this->encode($envelope);
        $delay = self::delaySeconds($envelope);
        // The job has unlimited tries (0), because Messenger's retry strategy decides when to give up.
        $options = ['queue' => $this->queue, 'tries' => 0, 'context' => $origin->job->context ?? []];
        // A copy must keep the stamps of earlier attempts, which this key would drop (see hasStampsOfEarlierJob()).
        unset($options['context']['$rerun_of']);
        $options += PayloadBuilder::options($envelope);

        // A failure transport must keep every message, whatever its unique key.
        $isFailureCopy = $envelope->last(SentToFailureTransportStamp::class) !== null;
        $declared = JobOptions::of($envelope);
        $options += $isFailureCopy
            ? ['delay' => $delay, 'tags' => $declared->tags, 'cost' => $declared->cost]
            : $this->pushOptions($envelope, $declared, $class, $delay);
        // On the Doctrine transport, a negative delay puts a message ahead.
        $hasNegativeDelay = ($envelope->last(DelayStamp::class)?->getDelay() ?? 0) < 0;
        $options['priority'] ??= $hasNegativeDelay ? 1 : null;

        $name = self::PREFIX . $class;
        if ($origin?->job && PayloadBuilder::isUndecoded($envelope)) {
            // Only the original job still knows the message's class and tags.
            $name = $origin->job->name;
            $options['tags'] = $origin->job->tags;
        }

        // A failure copy must not roll back, because its original is deleted.
        return self::translateErrors(
            fn() => $this->sender->push($name, $payload, $options, independent: $isFailureCopy),
        );
    }

    /**
     * Translates a message's options into arguments of Queue::push(). A debounced message is a delayed unique job that
     * each further dispatch replaces.
     *
     * @return array<string, mixed>
     */
    private function pushOptions(Envelope $envelope, JobOptions $declared, string $class, float $delay): array
    {
        $options = [
            'delay' => $delay,
            'priority' => $declared->priority,
            'group' => $declared->group,
            'cost' => $declared->cost,
            'tags' => $declared->tags,
        ];
        $options['unique'] = $declared->key($class, fn() => $this->payloads->digest($envelope->getMessage()));
        if ($declared->debounce === null) {
            return $options;
        }

        return [
            'delay' => max($delay, $declared->debounce),
            'onDuplicate' => 'replace',
            'maxWait' => $declared->maxWait,
        ] + $options;
    }

    private static function delaySeconds(Envelope $envelope): int|float
    {
        return max(0, $envelope->last(DelayStamp::class)?->getDelay() ?? 0) / 1000;
    }

    /** Returns the job to its queue. Unlike a copy, it keeps its id, history, unique key and place in its group. */
    private function retryJob(JobStamp $stamp, Job $job, Envelope $envelope): void
    {
        // The stored results of steps fit only the original message, and a decoding error must not replace it.
        $usesSteps = $stamp->stepHandler !== null;
        if (!$stamp->settled && !$usesSteps && !PayloadBuilder::isUndecoded($envelope)) {
            $this->reviser->reviseIfChanged($job, $envelope, $this->decode($job));
        }
        $this->release(
            $stamp,
            self::delaySeconds($envelope),
            $stamp->previousAttemptError ?? self::causeOf($stamp->errorBeingRetried),
        );
    }

    /**
     * @param int $fetchSize a hint of Symfony 8.1, which is ignored
     * @return list<Envelope> at most one. It stays reserved until it is acknowledged or rejected, or the envelope is
     *     destroyed.
     */
    public function get(int $fetchSize = 1, mixed ...$arguments): array
    {
        // A test may send and receive messages inside its transaction.
        $this->sender->holds->release();

        return self::translateErrors(function (): array {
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
     * Returns the envelope of a reserved job. If decoding throws, makes the job dead and returns null.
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
            $this->beforeDeadJob?->__invoke($job);
            // Steps of earlier attempts cannot be undone, because no handler can run without the message.
            $job->fail($e, undo: false);
            $this->onDeadJob?->__invoke();

            return null;
        }

        $wasDeliveredBefore = $job->fence > 1;
        if ($wasDeliveredBefore || $job->failures || $job->crashes) {
            $info = $wasDeliveredBefore ? $this->jobs->find($job->id) : null;
            $stamp->previousAttemptError = EarlierAttempts::unreportedAbort($job, $info, $this->maxCrashes);
            $envelope = EarlierAttempts::withRetryStamps($envelope, $job, $info, $stamp->previousAttemptError);
            $envelope = ProgressNote::withHandledStamps($envelope, $info->progress['note'] ?? '');
        }

        return $envelope;
    }

    /**
     * Removes the message, or keeps it as a dead job if JobStamp::$deadJobError is set. The stamp determines the
     * outcome, so reject() does the same. An envelope from all() or find() is not reserved, and its stamp has no `job`.
     */
    public function ack(Envelope $envelope, mixed ...$arguments): void
    {
        $stamp = self::stampOf($envelope);
        $failure = self::causeOf($stamp->deadJobError);
        $becomesDead = $failure !== null && $stamp->job !== null && !$stamp->settled;
        if ($becomesDead) {
            $this->beforeDeadJob?->__invoke($stamp->job);
        }
        $this->settle($stamp, function () use ($stamp, $envelope, $failure): void {
            if ($stamp->job !== null) {
                self::finishReserved($stamp, $stamp->job, $envelope, $failure);
            } elseif ($failure !== null) {
                return; // A failed message that is not reserved stays where it is.
            } elseif ($stamp->dead) {
                $this->jobs->removeDead($stamp->id);
            } else {
                $this->jobs->removeWaiting($stamp->id);
            }
        });
        if ($becomesDead) {
            $this->onDeadJob?->__invoke();
        }
    }

    private static function finishReserved(JobStamp $stamp, Job $job, Envelope $envelope, ?\Throwable $failure): void
    {
        if ($failure !== null) {
            // If the handler had asked Steps to undo its work, that happened before Messenger saw the failure.
            $job->fail($failure, undo: false);
        } elseif ($job->flowId !== null) {
            // A job with a flowId is a child.
            ChildResult::store($stamp, $job, $envelope, self::causeOf($stamp->attemptError));
        } else {
            // A failed message can be deleted too, for example after it was copied to a failure transport.
            $job->delete(self::causeOf($stamp->attemptError));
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

    /** @internal Releases a job whose handler has to wait, for example for a child or a rate limit ($throttled). */
    public function suspend(JobStamp $stamp, Envelope $envelope, ?Throttled $throttled): void
    {
        $this->settle($stamp, static function () use ($stamp, $envelope, $throttled): void {
            $note = ProgressNote::of($envelope);
            if ($note !== '') {
                $stamp->job?->progress(0, $note);
            }
            if ($throttled) {
                $stamp->job?->throttle(max(0, $throttled->seconds), $throttled->allGroups);
            } else {
                $stamp->job?->release();
            }
        });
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
        $stamp->forgetErrors();
    }

    /** Unwraps Messenger's exception to the handler's own, which has the useful class and stack trace. */
    private static function causeOf(?\Throwable $error): ?\Throwable
    {
        if (!($error instanceof HandlerFailedException)) {
            return $error;
        }
        $cause = $error->getPrevious() ?? $error;

        // HandlerSequence wraps a NotRetryable error once more, to keep Messenger from retrying it.
        return $cause instanceof UnrecoverableMessageHandlingException && $cause->getPrevious() instanceof NotRetryable
            ? $cause->getPrevious()
            : $cause;
    }

    /** Counts the messages that can be received now, as the Doctrine transport does. */
    public function getMessageCount(mixed ...$arguments): int
    {
        $count = $this->sender->countInTransaction($this->queue);
        if ($count !== null) {
            return $count;
        }
        $stats = $this->jobs->stats();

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
            foreach ($this->jobs->inState($state) as $info) {
                if ($limit-- <= 0) {
                    return;
                }
                yield $this->inspect($info);
            }
        }
    }

    public function find(mixed $id, mixed ...$arguments): ?Envelope
    {
        $info = $this->jobs->find($id);

        return $info && !in_array($info->state, [State::Done, State::Dead], true) ? $this->inspect($info) : null;
    }

    public function setup(mixed ...$arguments): void
    {
        self::translateErrors($this->sender->setUp(...));
    }

    /** @internal Throws if applications in other schemas of the database would use this store too (rule B13). */
    public function refuseSharedStore(): void
    {
        $this->sender->refuseSharedStore();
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
            $this->pushOptions($envelope, JobOptions::of($envelope), $class, $delay),
            static fn(mixed $value) => $value !== null,
        );
        $options += PayloadBuilder::options($envelope);

        return [self::PREFIX . $class, $payload, 'queue' => $this->queue, 'tries' => 0] + $options;
    }

    /** @internal */
    public function signal(string $id, string $name, mixed $value, ?string $key): bool
    {
        return $this->sender->signal($id, $name, $value, $key);
    }

    /** @internal */
    public function change(JobChange $change): bool
    {
        return $this->sender->change($change, $this->logger);
    }

    /** @internal */
    public function waitsForCommit(): bool
    {
        return $this->sender->waitsForCommit();
    }

    /** @internal */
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
        $envelope = $this->deserialize($payload);
        if (self::hasStampsOfEarlierJob($job, $envelope)) {
            foreach ([ErrorDetailsStamp::class, HandledStamp::class, RedeliveryStamp::class] as $class) {
                $envelope = $envelope->withoutAll($class);
            }
            $envelope = self::withNewMessageId($envelope, $job->id);
        }

        return $envelope->withoutAll(TransportMessageIdStamp::class)->with(new TransportMessageIdStamp($job->id));
    }

    /**
     * Since Symfony 8.1, an error is returned as the envelope's message, and Messenger retries or fails it like any
     * other. Older versions cannot do that, so the error is thrown.
     *
     * @param array{body: string, headers?: array<string, string>} $encoded
     */
    private function deserialize(array $encoded): Envelope
    {
        try {
            return $this->serializer->decode($encoded);
        } catch (MessageDecodingFailedException $e) {
            if (!class_exists(DecodeFailedMessageMiddleware::class)) {
                throw $e;
            }

            // The application's own serializer may still throw.
            // @phpstan-ignore staticMethod.notFound, return.type (PHPStan sees Symfony 7.4)
            return MessageDecodingFailedException::wrap($encoded, $e->getMessage(), (int) $e->getCode(), $e);
        }
    }

    /**
     * An operator can rerun a finished job, which pushes a new job with the same payload. That payload may still have
     * the stamps of the old job's attempts, until PayloadReviser stores an envelope with the new job's id.
     */
    private static function hasStampsOfEarlierJob(Job|JobInfo $job, Envelope $envelope): bool
    {
        return isset($job->context['$rerun_of']) &&
            $envelope->last(TransportMessageIdStamp::class)?->getId() !== $job->id;
    }

    /** Symfony 8.2's inbox would skip a rerun that has the id of the earlier message. */
    private static function withNewMessageId(Envelope $envelope, string $id): Envelope
    {
        // @phpstan-ignore class.notFound (PHPStan sees Symfony 7.4)
        $class = MessageIdStamp::class;

        // @phpstan-ignore class.notFound, argument.type
        return isset($envelope->all()[$class]) ? $envelope->withoutAll($class)->with(new $class($id)) : $envelope;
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
     * @internal
     * @template T
     * @param \Closure(): T $operation
     * @return T
     */
    public static function translateErrors(\Closure $operation): mixed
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
