<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\OpenTelemetry\TracedQueue;
use JobQueue\Queue;
use JobQueue\QueueException;
use JobQueue\Symfony\Doctrine\OpenTransactions;
use Symfony\Component\Messenger\Exception\TransportException;

/**
 * Pushes the jobs of a transport: inside the application's transaction, after its commit, or at once.
 *
 * @internal
 */
final class Sender
{
    /** @var array<int, TracedQueue> by the object id of the store or its view */
    private array $traced = [];

    public function __construct(
        private readonly Queue $store,
        private readonly OpenTransactions $transactions,
        private readonly bool $afterCommit,
        private readonly bool $tracing,
    ) {}

    /**
     * Returns the job's id.
     *
     * @param array<string, mixed> $options arguments of Queue::push()
     * @param bool $independent ignore open transactions. The copy of a received message must not roll back, because the original is deleted.
     */
    public function push(string $name, mixed $payload, array $options, bool $independent): string
    {
        $view = $independent ? $this->store : $this->transactions->join($this->store);
        if ($view || ! $this->afterCommit) {
            return $this->pushTo($view ?? $this->store, $name, $payload, $options);
        }
        $id = bin2hex(random_bytes(16));
        $this->transactions->afterCommit(function () use ($name, $payload, $options, &$id): void {
            try {
                $id = $this->pushTo($this->store, $name, $payload, ['id' => $id] + $options);
            } catch (QueueException $e) {
                throw new TransportException("Cannot send $name after the commit: {$e->getMessage()}", 0, $e);
            }
        });

        return $id;
    }

    /** @param array<string, mixed> $options */
    private function pushTo(Queue $queue, string $name, mixed $payload, array $options): string
    {
        // A retry stays in the trace of the first dispatch, so it needs no span of its own.
        if ($this->tracing && ! isset(((array) $options['context'])['traceparent'])) {
            $queue = $this->traced[spl_object_id($queue)] ??= new TracedQueue($queue);
        }

        return $queue->push($name, $payload, ...$options);
    }
}
