<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Fallback;

/**
 * The connection to the fallback's SQLite file.
 *
 * It takes the write lock when a transaction begins. A transaction that reads first would fail with "database is
 * locked" instead of waiting for another writer. Laravel applies its setting transaction_mode only since PHP 8.4.
 *
 * @internal
 */
final class ImmediatePdo extends \PDO
{
    public function beginTransaction(mixed ...$arguments): bool
    {
        // The statement deletes nothing, but any write takes the lock.
        return parent::beginTransaction(...$arguments) && $this->exec('DELETE FROM sqlite_sequence WHERE 0') !== false;
    }
}
