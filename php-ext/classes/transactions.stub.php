<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Finds and rolls back the transactions that application code has left open. A Worker does this by itself. Use this class to
 * do it earlier, in a framework that has to reset its own state or to see the failure.
 */
final class Transactions
{
    private function __construct() {}

    /**
     * Returns every PDO, mysqli, PgSql\Connection and SQLite3 object of this process that is in a transaction, including one that
     * is aborted or whose connection was lost. No statement is sent, except once after a MySQL statement has failed.
     *
     * Once a statement has failed on a lost PostgreSQL connection, libpq no longer reports its transaction. Such a connection is
     * returned only after PDO::beginTransaction(), but rollBack() always throws for it.
     *
     * @phpstan-return list<object>
     */
    public static function open(): array {}

    /**
     * Rolls back the connection's transaction and returns whether it counts as written. It does unless it is known to have only
     * read, which MySQL and MariaDB cannot tell. Returns false if there is no transaction.
     *
     * @throws QueueException if the connection is lost or has unread results. Discard it, and count its transaction as written.
     * @throws \TypeError if the object is not one of the four kinds of connection
     */
    public static function rollBack(object $connection): bool {}
}
