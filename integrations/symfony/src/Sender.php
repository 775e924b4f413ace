<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Platforms\PostgreSQLPlatform;
use JobQueue\Internal\QueueInternals;
use JobQueue\OpenTelemetry\TracedQueue;
use JobQueue\Queue;
use JobQueue\QueueException;
use JobQueue\Symfony\Doctrine\StoreConnections;
use Symfony\Component\Messenger\Exception\TransportException;

/**
 * Pushes the jobs of a Transport, and decides how a push relates to Doctrine's open transactions:
 *
 * - If the store (jobqueue's tables) is in Doctrine's database, the push is a part of the transaction. It goes through
 *   a "view", the Queue object that Queue::using() returns for a connection.
 * - Otherwise it happens at once or, with the option after_commit, after the commit.
 * - In a test's store in memory, it happens at once under a number, its label, by which a rollback undoes it.
 *
 * @internal
 */
final class Sender
{
    /** Static, because labels must be unique among all transports that share a store in memory. */
    private static int $lastLabel = 0;

    /** @var array<int, Queue> the store's views, by the object id of their connection */
    private array $views = [];

    /** @var array<int, TracedQueue> by the object id of the store or its view */
    private array $traced = [];

    /**
     * @param string|null $connectionName the Doctrine connection that the DSN names
     * @param string $schema that of the store, if it is in PostgreSQL
     * @param bool $emulatesDatabase whether a store in memory stands for Doctrine's database, as it does in tests
     */
    public function __construct(
        private readonly Queue $store,
        private readonly StoreConnections $connections,
        private readonly ?string $connectionName,
        private readonly string $schema,
        private readonly bool $afterCommit,
        private readonly bool $tracing,
        private readonly bool $emulatesDatabase,
    ) {}

    /**
     * Pushes a job now or after the commit, and returns its id.
     *
     * @param array<string, mixed> $options arguments of Queue::push()
     * @param bool $independent whether to push at once, outside any transaction. The copy of a failed message must not
     *     roll back, because its original is deleted.
     */
    public function push(string $name, mixed $payload, array $options, bool $independent): string
    {
        if ($this->emulatesDatabase && !$independent) {
            return $this->undoOnRollback(fn() => $this->pushTo($this->store, $name, $payload, $options));
        }
        $queue = $independent ? $this->store : $this->view();
        if ($queue || !$this->afterCommit) {
            return $this->pushTo($queue ?? $this->store, $name, $payload, $options);
        }

        // The push may happen after this method has returned, so the id is chosen here. Without an open transaction,
        // the callback runs at once, and replaces it by the id that the push returns.
        $id = bin2hex(random_bytes(16));
        $this->connections->afterCommit(function () use ($name, $payload, $options, &$id): void {
            try {
                $id = $this->pushTo($this->store, $name, $payload, ['id' => $id] + $options);
            } catch (QueueException $e) {
                throw new TransportException("Cannot send $name after the commit: {$e->getMessage()}", 0, $e);
            }
        });

        return $id;
    }

    /** Sends a signal, in the open transaction on the store's database if there is one. */
    public function signal(string $id, string $name, mixed $value, ?string $key): bool
    {
        $send = fn() => ($this->view() ?? $this->store)->signal($id, $name, $value, key: $key);

        return $this->emulatesDatabase ? $this->undoOnRollback($send) : $send();
    }

    /** Returns whether a push waits for the commit of Doctrine's open transactions. */
    public function waitsForCommit(): bool
    {
        return $this->afterCommit && !$this->view();
    }

    /**
     * Returns the number of waiting jobs as the open transaction on the store's database sees it, or null if there is
     * no transaction.
     */
    public function countInTransaction(string $queue): ?int
    {
        $db = $this->connections->find($this->store, $this->connectionName);
        if (!$db || !StoreConnections::inTransaction($db)) {
            return null;
        }
        $relation =
            ($db->getDatabasePlatform() instanceof PostgreSQLPlatform ? "\"$this->schema\"." : '') . 'jobqueue_jobs';
        // A blocked job is due, but has to wait, for example for a concurrency limit.
        /** @var list<array{int|numeric-string}> $rows */
        $rows = StoreConnections::query(
            $db,
            "SELECT COUNT(*) FROM $relation WHERE queue = ? AND state IN ('ready', 'blocked')",
            [$queue],
        );

        return (int) $rows[0][0];
    }

    /**
     * Returns a view of the store that uses Doctrine's connection to its database, or null if there is no such
     * connection.
     */
    public function view(): ?Queue
    {
        $db = $this->connections->find($this->store, $this->connectionName);

        if (!$db) {
            return null;
        }

        return $this->views[spl_object_id($db)] ??= $this->store->using(
            static fn(string $sql, array $parameters) => StoreConnections::query($db, $sql, $parameters),
            static fn() => StoreConnections::inTransaction($db),
        );
    }

    /**
     * Calls $write at once, and reverts its changes to the store in memory if Doctrine rolls back. Waiting for the
     * commit instead would hide the message from a test that runs inside a transaction.
     *
     * @template T
     * @param \Closure(): T $write
     * @return T
     */
    private function undoOnRollback(\Closure $write): mixed
    {
        $label = ++self::$lastLabel;
        QueueInternals::labelWrites($this->store, $label);
        $this->connections->onRollback(fn() => QueueInternals::undoWrites($this->store, $label));
        try {
            return $write();
        } finally {
            QueueInternals::labelWrites($this->store, 0);
        }
    }

    /** @param array<string, mixed> $options */
    private function pushTo(Queue $queue, string $name, mixed $payload, array $options): string
    {
        // A retry stays in the trace of the first dispatch, so it needs no span of its own.
        if ($this->tracing && !isset(((array) $options['context'])['traceparent'])) {
            $queue = $this->traced[spl_object_id($queue)] ??= new TracedQueue($queue);
        }

        return $queue->push($name, $payload, ...$options);
    }
}
