<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception;
use Doctrine\Persistence\ManagerRegistry;

/**
 * Cleans up Doctrine's connections and entity managers between messages, mainly for TransactionGuard. A transaction
 * that one handler leaves open would otherwise include the writes of the next.
 *
 * A transaction is explicit if the application began it. With auto-commit off, Doctrine also begins one by itself.
 *
 * @internal
 */
final class Connections
{
    /** @var array<string, bool> by name: whether the open transaction is older than the worker */
    private array $ignored = [];

    /** @var array<string, bool> each connection's auto-commit mode before the first message */
    private array $initialAutoCommit = [];

    private int $keptAliveAt = 0;

    /**
     * @param ManagerRegistry|null $registry null if the application does not use Doctrine
     * @param array<string, TransactionObserver> $observers by connection name
     */
    public function __construct(private readonly ?ManagerRegistry $registry, private readonly array $observers = []) {}

    /** @return array<string, Connection> by name */
    public function all(): array
    {
        return array_filter(
            $this->registry?->getConnections() ?? [],
            static fn(object $db) => $db instanceof Connection,
        );
    }

    /** Makes rollBack() leave the explicit transactions that are open now, such as the one that wraps a test. */
    public function ignoreOpenTransactions(): void
    {
        $this->initialAutoCommit = [];
        foreach ($this->all() as $name => $db) {
            $this->ignored[$name] = $this->inExplicitTransaction($name, $db);
        }
    }

    /**
     * Rolls back the open transactions, and restores each connection's auto-commit mode.
     *
     * @return array<string, bool> for each connection that had a transaction, whether the application began it
     *     explicitly
     */
    public function rollBack(): array
    {
        $ended = [];
        foreach ($this->all() as $name => $db) {
            $explicit = $this->inExplicitTransaction($name, $db);
            // A transaction from before the worker started is left alone. Once it has ended, later ones are not.
            $this->ignored[$name] = $explicit && ($this->ignored[$name] ?? false);
            if ($this->ignored[$name]) {
                continue;
            }

            if ($this->rollBackConnection($name, $db, $explicit)) {
                $ended[$name] = $explicit;
            }
            $this->restoreAutoCommit($name, $db);
        }

        return $ended;
    }

    /** Returns whether the connection had a transaction. If the rollback fails, the connection is closed. */
    private function rollBackConnection(string $name, Connection $db, bool $explicit): bool
    {
        $hasImplicitTransaction = !$db->isAutoCommit() && $db->isTransactionActive();
        $isUnknownToDoctrine = $explicit && $db->isConnected() && !$db->isTransactionActive();
        if ($isUnknownToDoctrine) {
            return $this->rollBackOnPdo($name, $db);
        }

        try {
            if ($explicit && !$db->isConnected()) {
                // The connection was lost during the transaction. If the handler had called setRollbackOnly(), the next
                // commit would fail. Only a rollback clears that flag, so begin a transaction and roll it back.
                $db->beginTransaction();
            }
            for ($level = $db->getTransactionNestingLevel(); $level > 0; $level--) {
                $db->rollBack();
            }
        } catch (Exception | \PDOException) {
            $this->close($name, $db);
        }

        return $explicit || $hasImplicitTransaction;
    }

    /**
     * Rolls back a transaction that the application began directly on the PDO. Returns false if that fails, because
     * there may have been no transaction: on PostgreSQL, PDO::inTransaction() is also true for a lost connection.
     */
    private function rollBackOnPdo(string $name, Connection $db): bool
    {
        $native = $db->getNativeConnection();
        try {
            if ($native instanceof \PDO) {
                $native->rollBack();
            }
        } catch (\PDOException) {
            $this->close($name, $db);

            return false;
        }

        return true;
    }

    private function restoreAutoCommit(string $name, Connection $db): void
    {
        $this->initialAutoCommit[$name] ??= $db->isAutoCommit();
        if ($db->isAutoCommit() !== $this->initialAutoCommit[$name]) {
            $this->close($name, $db); // Otherwise, setAutoCommit() would commit.
            $db->setAutoCommit($this->initialAutoCommit[$name]);
        }
    }

    /**
     * Uses each open connection, at most once a second, as the polling of Messenger's Doctrine transport does.
     * Otherwise the server would close an idle one, and the next message would fail.
     */
    public function keepAlive(): void
    {
        if (time() === $this->keptAliveAt) {
            return;
        }
        foreach ($this->all() as $name => $db) {
            try {
                if ($db->isConnected() && !$db->isTransactionActive()) {
                    $db->fetchOne($db->getDatabasePlatform()->getDummySelectSQL());
                }
            } catch (Exception) {
                $this->close($name, $db);
            }
        }
        $this->keptAliveAt = time();
    }

    public function closeAll(): void
    {
        foreach ($this->all() as $name => $db) {
            $this->close($name, $db);
        }
    }

    /** @return array<string, int> the number of nested transactions on each of Doctrine's connections, by name */
    public function nestingLevels(): array
    {
        return array_map(static fn(Connection $db) => $db->getTransactionNestingLevel(), $this->all());
    }

    /**
     * Replaces the entity managers that an error has closed. With $clear, the others discard their unflushed changes.
     */
    public function resetManagers(bool $clear): void
    {
        foreach ($this->registry?->getManagers() ?? [] as $name => $manager) {
            if (method_exists($manager, 'isOpen') && !$manager->isOpen()) {
                $this->registry->resetManager($name);
            } elseif ($clear) {
                $manager->clear();
            }
        }
    }

    private function inExplicitTransaction(string $name, Connection $db): bool
    {
        if (!$db->isAutoCommit()) {
            return $db->getTransactionNestingLevel() > 1; // Doctrine begins the first level by itself.
        }
        if (!$db->isConnected()) {
            // Doctrine forgets a transaction when it loses the connection, but the observer still knows that one began.
            return $this->observers[$name]->current !== null;
        }
        $native = $db->getNativeConnection();

        // PDO is more accurate than Doctrine: it sees transactions that Doctrine did not begin, and MySQL's implicit
        // commit at a schema change. The exception is a test bundle such as dama/doctrine-test-bundle. It keeps an
        // outer transaction open, so PDO would always report a transaction.
        return $native instanceof \PDO && !$this->observers[$name]->inOuterTransaction
            ? $native->inTransaction()
            : $db->isTransactionActive();
    }

    private function close(string $name, Connection $db): void
    {
        $db->close();
        $observer = $this->observers[$name];
        $observer->current = null;
    }
}
