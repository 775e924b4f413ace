<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;
use Doctrine\Persistence\ManagerRegistry;
use JobQueue\QueueException;
use JobQueue\Transactions;
use Symfony\Component\Console\Exception\RuntimeException;

/**
 * Keeps the application's database connections from being shared by processes, and its transactions from being shared by messages.
 *
 * @internal
 */
final class Connections
{
    /** Whether a connection that Doctrine does not manage could not be rolled back. */
    public bool $broken = false;

    /** @var \WeakMap<object, true> native connections whose transaction is older than the worker, or cannot be rolled back */
    private \WeakMap $ignored;

    /** @var array<string, bool> each connection's auto-commit mode before the first message */
    private array $autoCommit = [];

    /**
     * @param ManagerRegistry|null $registry null if the application does not use Doctrine
     * @param array<string, WriteTracker> $trackers by connection name
     */
    public function __construct(private readonly ?ManagerRegistry $registry, private readonly array $trackers = [])
    {
        $this->ignored = new \WeakMap();
    }

    /**
     * Closes the connections that the application opened while booting. Doctrine reconnects on first use.
     *
     * @throws RuntimeException if closing would discard a transaction
     */
    public function closeBeforeFork(): void
    {
        foreach ($this->all() as $name => $db) {
            if ($db->getTransactionNestingLevel() > ($db->isAutoCommit() ? 0 : 1) || $this->trackers[$name]->uncommitted) {
                throw new RuntimeException("jobqueue:work cannot fork during a transaction on the connection \"$name\". Commit it first.");
            }
            $db->close();
        }
        gc_collect_cycles(); // An unreachable statement keeps its connection open.
    }

    /** Makes rollBack() leave the transactions that are open now, such as the one that wraps a test. */
    public function ignoreOpenTransactions(): void
    {
        $this->ignored = new \WeakMap();
        $this->autoCommit = [];
        foreach (Transactions::open() as $native) {
            $this->ignored[$native] = true;
        }
        foreach ($this->trackers as $tracker) {
            $tracker->autocommitSet = false;
        }
        foreach ($this->all() as $db) {
            if (self::inImplicitTransaction($db)) {
                unset($this->ignored[self::nativeOf($db)]);
            }
        }
    }

    /**
     * Rolls back every open transaction of the process, and restores the auto-commit mode of Doctrine's connections.
     *
     * @return list<string> the names of the connections whose transaction counts as written
     */
    public function rollBack(): array
    {
        $open = array_filter(Transactions::open(), fn(object $native) => ! isset($this->ignored[$native]));
        $written = [];
        foreach ($this->all() as $name => $db) {
            $native = $db->isConnected() ? self::nativeOf($db) : null;
            if ($native && isset($this->ignored[$native])) {
                continue;
            }
            $wasOpen = in_array($native, $open, true);
            $result = $native ? $this->rollBackNative($native) : false; // This also finds a connection that was lost while idle.
            $open = array_filter($open, static fn(object $other) => $other !== $native);
            $tracker = $this->trackers[$name];
            // MySQL reports every transaction as written, but Doctrine has seen all statements of its implicit one.
            $trackerDecides = $tracker->mysql && $tracker->inTransaction && self::inImplicitTransaction($db);
            $lost = $tracker->rawTransaction && (! $native || $result === null);
            if ($lost || $tracker->uncommitted || $wasOpen && $result !== false && ! $trackerDecides) {
                $written[] = $name;
            }
            $tracker->uncommitted = $tracker->rawTransaction = false;
            $autoCommit = $this->autoCommit[$name] ??= $db->isAutoCommit();
            if ($result === null || $db->isTransactionActive() || $tracker->autocommitSet || $db->isAutoCommit() !== $autoCommit) {
                $db->close(); // This resets Doctrine's count of nested transactions.
                $db->setAutoCommit($autoCommit); // Before close(), this would commit.
            }
            // The flag survives close(), which the application may have called, too.
            \Closure::bind(fn() => $db->isRollbackOnly = false, null, Connection::class)();
        }
        foreach ($open as $native) {
            $result = $this->rollBackNative($native);
            $this->broken = $this->broken || $result === null;
            if ($result !== false) {
                $written[] = $native::class;
            }
        }

        return $written;
    }

    /** @return array<string, int> the number of nested transactions on each of Doctrine's connections, by name */
    public function nestingLevels(): array
    {
        return array_map(static fn(Connection $db) => $db->getTransactionNestingLevel(), $this->all());
    }

    /** Replaces the entity managers that an error has closed. With $clear, the others discard their unflushed changes. */
    public function resetManagers(bool $clear): void
    {
        foreach ($this->registry?->getManagers() ?? [] as $name => $manager) {
            if (method_exists($manager, 'isOpen') && ! $manager->isOpen()) {
                $this->registry->resetManager($name);
            } elseif ($clear) {
                $manager->clear();
            }
        }
    }

    /** Returns whether the transaction counts as written, or null if the rollback failed. */
    private function rollBackNative(object $native): ?bool
    {
        try {
            return Transactions::rollBack($native);
        } catch (\TypeError) {
            return false; // The extension does not know this client.
        } catch (QueueException) {
            $this->ignored[$native] = true;

            return null;
        }
    }

    /** Without auto-commit, Doctrine always keeps one transaction open. */
    private static function inImplicitTransaction(Connection $db): bool
    {
        return ! $db->isAutoCommit() && $db->getTransactionNestingLevel() === 1;
    }

    /** The drivers for some other databases use a resource, which no transaction is found for. */
    private static function nativeOf(Connection $db): object
    {
        return (object) $db->getNativeConnection();
    }

    /** @return array<string, Connection> by name */
    private function all(): array
    {
        return array_filter($this->registry?->getConnections() ?? [], static fn(object $db) => $db instanceof Connection);
    }
}
