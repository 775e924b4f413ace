<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Connections\PrimaryReadReplicaConnection;
use Doctrine\DBAL\Exception;
use Doctrine\DBAL\ParameterType;
use Doctrine\Persistence\ConnectionRegistry;
use JobQueue\Queue;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Exception\TransportException;

/**
 * Lets a transport use Doctrine's databases, and send messages inside or after their transactions.
 *
 * @internal
 */
final class OpenTransactions
{
    /** @var \WeakMap<Queue, array<string, Queue|false>> each store's view on each connection, or false for another database */
    private \WeakMap $views;

    /**
     * @param ConnectionRegistry|null $registry null if the application does not use Doctrine
     * @param array<string, WriteTracker> $trackers by connection name
     * @param array<string, AfterCommit> $commits by connection name
     */
    public function __construct(private readonly ?ConnectionRegistry $registry = null, private readonly array $trackers = [], private readonly array $commits = [])
    {
        $this->views = new \WeakMap();
    }

    /** Returns the DSN of a store in the database of a connection. */
    public function dsnOf(string $name): string
    {
        if (! isset($this->trackers[$name])) {
            throw new InvalidArgumentException("Doctrine has no connection \"$name\". "
                . ($this->trackers ? 'Use: ' . implode(', ', array_keys($this->trackers)) . '.' : 'Install doctrine/doctrine-bundle.'));
        }

        return StoreDsn::of($this->connection($name)) ?? throw new InvalidArgumentException(
            "The Doctrine connection \"$name\" must be to PostgreSQL, MySQL, MariaDB or an SQLite file.",
        );
    }

    /** Returns a view of the store that pushes inside the open transaction on its database, or null if there is none. */
    public function join(Queue $store): ?Queue
    {
        foreach ($this->trackers as $name => $tracker) {
            if ($tracker->inTransaction || $tracker->rawTransaction) {
                $this->views[$store] ??= [];
                if ($view = $this->views[$store][$name] ??= $this->view($store, $name)) {
                    return $view;
                }
            }
        }

        return null;
    }

    /** Runs the callback once every open transaction has committed, or now if there is none. A rollback discards it. */
    public function afterCommit(\Closure $callback): void
    {
        foreach ($this->commits as $commits) {
            if ($connection = $commits->current?->get()) {
                $connection->callbacks[] = fn() => $this->afterCommit($callback);

                return;
            }
        }
        $callback();
    }

    private function view(Queue $store, string $name): Queue|false
    {
        $db = $this->connection($name);
        if (($dsn = StoreDsn::of($db)) === null || ! $store->usesDatabase($dsn)) {
            return false;
        }

        return $store->using(function (string $sql, array $parameters) use ($db, $name): array {
            $types = array_map(static fn(mixed $value) => is_int($value) ? ParameterType::INTEGER : ParameterType::STRING, $parameters);
            try {
                if ($db instanceof PrimaryReadReplicaConnection) {
                    $db->ensureConnectedToPrimary();
                }
                $result = $db->executeQuery($sql, $parameters, $types);
                $rows = $result->columnCount() ? $result->fetchAllNumeric() : [];
                $result->free();
            } catch (Exception $e) {
                throw new TransportException($e->getMessage(), 0, $e);
            }
            // The statement is a SELECT, which the tracker takes for a read.
            $tracker = $this->trackers[$name];
            $tracker->uncommitted = $tracker->uncommitted || $tracker->inTransaction;

            return $rows;
        });
    }

    private function connection(string $name): Connection
    {
        $db = $this->registry?->getConnection($name);
        assert($db instanceof Connection);

        return $db;
    }
}
