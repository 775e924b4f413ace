<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Fallback;

use JobQueue\Symfony\Doctrine\StoreConnections;
use Symfony\Component\Filesystem\Filesystem;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\MessageCountAwareInterface;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * A transport for development that keeps each message in a file. The file's name is the message's id, which begins
 * with the time at which it is ready. A worker reserves a message by locking its file, so a crash releases it.
 *
 * @internal
 */
final class FileTransport implements TransportInterface, ListableReceiverInterface, MessageCountAwareInterface
{
    /** How far a test has advanced the clock. */
    public float $offsetSeconds = 0;

    /** @var array<string, resource> the locked files, by id */
    private array $reserved = [];

    /** @param StoreConnections|null $transactions if given, a new message is sent after their commit */
    public function __construct(
        private readonly string $directory,
        private readonly SerializerInterface $serializer,
        private readonly ?StoreConnections $transactions = null,
    ) {}

    public function send(Envelope $envelope, mixed ...$arguments): Envelope
    {
        $delay = ($envelope->last(DelayStamp::class)?->getDelay() ?? 0) / 1000;
        $id = sprintf('%.6F-%s', $this->now() + $delay, bin2hex(random_bytes(2)));
        $content = serialize($this->serializer->encode($envelope->withoutAll(TransportMessageIdStamp::class)));
        $write = fn() => (new Filesystem())->dumpFile("$this->directory/$id", $content);
        // A retry is written at once. Its original is about to be deleted, so a rollback must not discard it.
        if ($this->transactions && !$envelope->last(RedeliveryStamp::class)) {
            $this->transactions->afterCommit($write);
        } else {
            $write();
        }

        return $envelope->with(new TransportMessageIdStamp($id));
    }

    /** @return list<Envelope> */
    public function get(mixed ...$arguments): array
    {
        foreach ($this->readyIds() as $id) {
            // Another worker may handle and delete the message at any time before this one has the lock.
            $path = "$this->directory/$id";
            $file = @fopen($path, 'r');
            if ($file && flock($file, LOCK_EX | LOCK_NB) && file_exists($path)) {
                $this->reserved[$id] = $file;

                return [$this->decode($id, (string) stream_get_contents($file))];
            }
        }

        return [];
    }

    public function ack(Envelope $envelope, mixed ...$arguments): void
    {
        $id = $envelope->last(TransportMessageIdStamp::class)?->getId();
        assert(is_string($id));
        $this->delete($id);
    }

    public function reject(Envelope $envelope, mixed ...$arguments): void
    {
        $this->ack($envelope);
    }

    /** @return array<Envelope> */
    public function all(?int $limit = null, mixed ...$arguments): array
    {
        return array_filter(array_map($this->find(...), array_slice($this->readyIds(), 0, $limit)));
    }

    public function find(mixed $id, mixed ...$arguments): ?Envelope
    {
        if (!is_string($id)) {
            return null;
        }
        $content = @file_get_contents("$this->directory/" . basename($id));

        return $content ? $this->decode($id, $content) : null;
    }

    public function getMessageCount(mixed ...$arguments): int
    {
        return count($this->readyIds());
    }

    /** @return array<string> oldest first, without the temporary files of dumpFile() */
    private function readyIds(): array
    {
        $names = file_exists($this->directory) ? scandir($this->directory) : [];

        return array_filter(
            $names ?: [],
            fn(string $name) => preg_match('/^[\d.]+-\w{4}$/', $name) && (float) $name <= $this->now(),
        );
    }

    /** As Messenger's transports do, this deletes a message that cannot be decoded. */
    private function decode(string $id, string $content): Envelope
    {
        try {
            /** @var array{body: string, headers?: array<string, string>} $encoded */
            $encoded = unserialize($content, ['allowed_classes' => false]);

            return $this->serializer->decode($encoded)->with(new TransportMessageIdStamp($id));
        } catch (MessageDecodingFailedException $e) {
            $this->delete($id);

            throw $e;
        }
    }

    private function delete(string $id): void
    {
        (new Filesystem())->remove("$this->directory/$id");
        unset($this->reserved[$id]);
    }

    private function now(): float
    {
        return microtime(true) + $this->offsetSeconds;
    }
}
