<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use JobQueue\NotFound;
use JobQueue\Queue;
use JobQueue\State;
use Psr\Container\ContainerInterface;
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\MessageCountAwareInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;
use Symfony\Contracts\Service\ServiceProviderInterface;

/**
 * Wraps a failure transport. A failed message has two records: a copy in that transport, and a dead job in the store, which the
 * dashboard shows. Each contains the id of the other.
 *
 * The dead job decides which retry runs, because only one client can retry or delete it. Messenger deletes it before it handles
 * the copy. A retry in the store requeues it, and the worker deletes the copy before it handles the job.
 *
 * @internal
 */
final class FailureTransport implements TransportInterface, ListableReceiverInterface, MessageCountAwareInterface
{
    /**
     * The copy names its dead job in an additional SentToFailureTransportStamp, since Messenger reads only the last one. With a
     * stamp class of this bundle, an application that removes the bundle could no longer decode its failed messages.
     */
    private const STAMP_PREFIX = 'jobqueue:';

    /** Messenger sends the copy before the job becomes dead. A consumer of the copy waits this long for that. */
    private const SETTLE_SECONDS = 5;

    /** @param ContainerInterface $transports all transports by name */
    private function __construct(
        private readonly TransportInterface&ListableReceiverInterface&MessageCountAwareInterface $copies,
        private readonly ContainerInterface $transports,
    ) {
    }

    /**
     * Wraps those failure transports that can find a message by its id.
     *
     * @param ServiceProviderInterface<object> $failureTransports
     * @return ServiceLocator<object>
     */
    public static function wrapAll(ServiceProviderInterface $failureTransports, ContainerInterface $transports): ServiceLocator
    {
        $factories = [];
        foreach (array_keys($failureTransports->getProvidedServices()) as $name) {
            $factories[$name] = static function () use ($failureTransports, $name, $transports): object {
                $copies = $failureTransports->get($name);

                return $copies instanceof TransportInterface
                    && $copies instanceof ListableReceiverInterface
                    && $copies instanceof MessageCountAwareInterface ? new self($copies, $transports) : $copies;
            };
        }

        return new ServiceLocator($factories);
    }

    public function send(Envelope $envelope): Envelope
    {
        $stamps = $envelope->all(SentToFailureTransportStamp::class);
        $origins = array_map(static fn (SentToFailureTransportStamp $stamp) => $stamp->getOriginalReceiverName(), $stamps);
        $origin = array_pop($origins);
        // The choice "skip" of messenger:failed:retry repeats the last stamp, and sends the copy again under a new id.
        if ($origin === end($origins) && ! $this->claim($envelope)) {
            return $envelope;
        }
        $stamp = $envelope->last(JobStamp::class);
        if (! $stamp?->job || $origin === null) {
            return $this->copies->send($envelope);
        }
        $link = new SentToFailureTransportStamp(self::STAMP_PREFIX.json_encode([$origin, $stamp->id]));
        $sent = $this->copies->send($envelope->withoutAll(SentToFailureTransportStamp::class)->with($link, ...$stamps));
        $stamp->copyId = self::idOf($sent);

        return $sent;
    }

    /** Deletes the copy of a job that was retried in the store, and returns it if it still existed. */
    public function takeCopyOf(Job $job, FailureNote $note): ?Envelope
    {
        $copy = $note->copyId === null ? null : $this->find($note->copyId);
        if (! $copy || ($this->deadJobOf($copy)[1] ?? null) !== $job->id) {
            return null;
        }
        $this->copies->reject($copy);

        return $copy;
    }

    /** Deletes the dead job of a copy that is about to be handled. Returns false if the job has been retried in the store instead. */
    public function claim(Envelope $copy): bool
    {
        if (! $deadJob = $this->deadJobOf($copy)) {
            return true;
        }
        [$store, $id] = $deadJob;
        if (! $info = $store->find($id)) {
            // The job was deleted, or it was retried and has finished. In the second case, the worker that ran it
            // has deleted its copy from the failure transport.
            // A jobqueue transport can only cancel a copy that a consumer has reserved.
            return $this->find(self::idOf($copy)) !== null && ! $copy->last(JobStamp::class)?->job?->isCancelled();
        }
        $deadline = microtime(true) + self::SETTLE_SECONDS;
        while ($info?->state === State::Reserved && microtime(true) < $deadline) {
            usleep(20_000);
            $info = $store->find($id);
        }
        // A job that was retried and has failed again names a newer copy. Doctrine returns the same id as a string or an integer.
        $newestId = FailureNote::of($info)->copyId;

        return ($newestId === null || $newestId == self::idOf($copy)) && self::deleteDeadJob($store, $id);
    }

    /** Deletes the copy and its dead job. */
    public function reject(Envelope $envelope): void
    {
        if ($deadJob = $this->deadJobOf($envelope)) {
            self::deleteDeadJob(...$deadJob);
        }
        $this->copies->reject($envelope);
    }

    public function ack(Envelope $envelope): void
    {
        $this->copies->ack($envelope);
    }

    public function get(): iterable
    {
        return $this->copies->get();
    }

    public function all(?int $limit = null): iterable
    {
        return $this->copies->all($limit);
    }

    public function find(mixed $id): ?Envelope
    {
        return $this->copies->find($id);
    }

    public function getMessageCount(): int
    {
        return $this->copies->getMessageCount();
    }

    /** @return array{Queue, string}|null the store and the job id; null for a message of another kind of transport */
    private function deadJobOf(Envelope $copy): ?array
    {
        $link = ($copy->all(SentToFailureTransportStamp::class)[0] ?? null)?->getOriginalReceiverName() ?? '';
        if (! str_starts_with($link, self::STAMP_PREFIX)) {
            return null;
        }
        /** @var array{string, string} $names */
        $names = json_decode(substr($link, strlen(self::STAMP_PREFIX)));
        [$origin, $id] = $names;
        $transport = $this->transports->has($origin) ? $this->transports->get($origin) : null;

        return $transport instanceof Transport ? [$transport->store, $id] : null;
    }

    private static function idOf(Envelope $envelope): mixed
    {
        return $envelope->last(TransportMessageIdStamp::class)?->getId();
    }

    private static function deleteDeadJob(Queue $store, string $id): bool
    {
        try {
            return (bool) $store->forget($id);
        } catch (NotFound) {
            return false;
        }
    }
}
