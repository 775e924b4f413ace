<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use JobQueue\JobInfo;
use JobQueue\LeaseLost;
use JobQueue\NotFound;
use JobQueue\OpenTelemetry\TracedQueue;
use JobQueue\Queue;
use JobQueue\QueueException;
use JobQueue\State;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Receiver\KeepaliveReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\MessageCountAwareInterface;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\SetupableTransportInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * A Messenger transport for one queue of a store (the database that holds the queues). Each message is one job, whose payload
 * is the output of Messenger's serializer: {body, headers}.
 *
 * Every method throws TransportException if the store fails. A forked process can keep using the object.
 */
final class Transport implements
    TransportInterface,
    KeepaliveReceiverInterface,
    ListableReceiverInterface,
    MessageCountAwareInterface,
    SetupableTransportInterface
{
    /** Job names are this prefix and the message's class, such as symfony:App\Message\SendInvoice. */
    public const PREFIX = 'symfony:';

    private const PAGE_SIZE = 100;

    private readonly Queue|TracedQueue $producer;

    /**
     * @internal use TransportFactory
     * @param string $storeKey equal for transports that have the same DSN and connection options
     * @param float $redeliverTimeout seconds until a message that was neither acknowledged nor rejected is delivered again
     * @param bool $tracing whether sending and handling a message create OpenTelemetry spans
     */
    public function __construct(
        public readonly Queue $store,
        public readonly string $storeKey,
        public readonly string $queue,
        public readonly float $redeliverTimeout,
        private readonly SerializerInterface $serializer,
        private readonly LoggerInterface $logger,
        public readonly bool $tracing = false,
    ) {
        $this->producer = $tracing ? new TracedQueue($store) : $store;
    }

    public function send(Envelope $envelope): Envelope
    {
        $encoded = $this->serializer->encode($envelope);
        // The name of an anonymous class contains a NUL byte.
        $class = explode("\0", $envelope->getMessage()::class)[0];
        // A retry stays in the trace of the first dispatch, so it needs no span of its own.
        $context = $envelope->last(JobStamp::class)->job->context ?? [];
        $producer = isset($context['traceparent']) ? $this->store : $this->producer;
        $id = $this->call(fn () => $producer->push(
            self::PREFIX.$class,
            ['body' => $encoded['body'], 'headers' => $encoded['headers'] ?? []],
            queue: $this->queue,
            delay: max(0, $envelope->last(DelayStamp::class)?->getDelay() ?? 0) / 1000,
            tries: 0, // Unlimited: Messenger's retry strategy decides.
            context: $context,
        ));

        return $envelope->with(new TransportMessageIdStamp($id));
    }

    /** @return list<Envelope> at most one */
    public function get(): array
    {
        $job = $this->call(fn () => $this->store->reserve($this->queue, $this->redeliverTimeout));

        return $job ? [$this->receive($job)] : [];
    }

    /**
     * Returns the envelope of a reserved job.
     *
     * @internal
     * @throws MessageDecodingFailedException the job is then dead, so `jobqueue retry` can requeue it once the cause is fixed
     */
    public function receive(Job $job): Envelope
    {
        try {
            return $this->decode($job);
        } catch (MessageDecodingFailedException $e) {
            $this->call(fn () => $job->fail($e));

            throw $e;
        }
    }

    public function ack(Envelope $envelope): void
    {
        $stamp = self::stampOf($envelope);
        if ($stamp->settled) {
            return;
        }
        $this->call(function () use ($stamp): void {
            try {
                match (true) {
                    $stamp->job === null => $this->deleteWaiting($stamp->id),
                    $stamp->failure === null => $stamp->job->delete(),
                    default => $stamp->job->fail($stamp->failure),
                };
            } catch (LeaseLost) {
                $this->logger->warning('Message {id} ran longer than redeliver_timeout and was delivered again.', ['id' => $stamp->id]);
            }
        });
        $stamp->settled = true;
    }

    /** Deletes a message whose copy Messenger has sent for a retry. A message that has failed for good becomes a dead job. */
    public function reject(Envelope $envelope): void
    {
        $this->ack($envelope);
    }

    /** Restarts the message's redeliver_timeout. */
    public function keepalive(Envelope $envelope, ?int $seconds = null): void
    {
        if ($seconds > $this->redeliverTimeout) {
            throw new TransportException(
                "The redeliver_timeout ($this->redeliverTimeout s) must not be shorter than the keepalive interval ($seconds s).");
        }
        $stamp = self::stampOf($envelope);
        try {
            if (! $stamp->settled) {
                $stamp->job?->extend();
            }
        } catch (QueueException $e) {
            // Messenger calls this from a signal handler, so an exception would surface at an arbitrary line of the message handler.
            $this->logger->warning('Cannot keep message {id} alive: {error}', ['id' => $stamp->id, 'error' => $e->getMessage()]);
        }
    }

    /** Counts the messages that can be received now, as the Doctrine transport does. */
    public function getMessageCount(): int
    {
        $stats = $this->call(fn () => $this->store->stats($this->queue, minutes: 0));

        return $stats->ready + $stats->blocked;
    }

    /**
     * Lists the messages that can be received now, without reserving them.
     *
     * @return \Generator<int, Envelope>
     */
    public function all(?int $limit = null): \Generator
    {
        $remaining = $limit ?? PHP_INT_MAX;
        $after = null;
        while ($remaining > 0
            && $page = $this->call(fn () => $this->store->jobs($this->queue, State::Ready, min($remaining, self::PAGE_SIZE), $after))) {
            foreach ($page as $info) {
                yield $this->decode($info);
                $after = $info->cursor;
                $remaining--;
            }
        }
    }

    public function find(mixed $id): ?Envelope
    {
        try {
            $info = is_string($id) ? $this->call(fn () => $this->store->find($id)) : null;
        } catch (\ValueError) {
            return null; // No job can have such an id.
        }

        return $info?->queue === $this->queue && ! in_array($info->state, [State::Done, State::Dead], true) ? $this->decode($info) : null;
    }

    public function setup(): void
    {
        $this->call($this->store->migrate(...));
    }

    private function decode(Job|JobInfo $job): Envelope
    {
        $payload = $job->payload;
        if (! is_array($payload) || ! is_string($payload['body'] ?? null) || ! is_array($payload['headers'] ?? [])) {
            throw new MessageDecodingFailedException("Job $job->id ($job->name) is not a message: its payload must be {body, headers}.");
        }

        /** @var array{body: string, headers?: array<string, string>} $payload */
        return $this->serializer->decode($payload)
            ->withoutAll(TransportMessageIdStamp::class)
            ->with(new TransportMessageIdStamp($job->id), new JobStamp($job->id, $job instanceof Job ? $job : null, $this->tracing));
    }

    /** The store deletes only dead jobs by id, and cancelling a waiting job makes it dead. */
    private function deleteWaiting(string $id): void
    {
        try {
            $this->store->cancel($id);
            $this->store->forget($id);
        } catch (NotFound) {
            // Another process has received or deleted the message in the meantime.
        }
    }

    private static function stampOf(Envelope $envelope): JobStamp
    {
        return $envelope->last(JobStamp::class) ?? throw new LogicException('The envelope was not received from a jobqueue transport.');
    }

    /**
     * @template T
     * @param \Closure(): T $operation
     * @return T
     */
    private function call(\Closure $operation): mixed
    {
        try {
            return $operation();
        } catch (QueueException $e) {
            throw new TransportException($e->getMessage(), 0, $e);
        }
    }
}
