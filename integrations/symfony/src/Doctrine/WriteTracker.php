<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Psr\Log\AbstractLogger;

/**
 * Follows the statements of one Doctrine connection, as the logger of Doctrine's logging middleware. It knows what the database
 * client cannot tell: that a transaction on MySQL has only read, and that a transaction was lost with its connection.
 *
 * @internal
 */
final class WriteTracker extends AbstractLogger
{
    private const READ = '~^(?:[\s(]|--.*\n|/\*[^!].*?\*/)*+(?:(?:SELECT|SHOW|SET|SAVEPOINT|RELEASE|ROLLBACK|DESCRIBE|EXPLAIN(?!\s+ANALY))\b
        |WITH\b(?![\s\S]*\b(?:INSERT|UPDATE|DELETE|MERGE)\b))~ix';

    private const COMMITS_ON_MYSQL = '/^\s*(CREATE|ALTER|DROP|RENAME|TRUNCATE)\b(?!(\s+OR\s+REPLACE)?\s+TEMPORARY)/i';

    /** Whether the connection is to MySQL or MariaDB. */
    public bool $mysql = false;

    /** Whether a transaction that Doctrine began is open. */
    public bool $inTransaction = false;

    /** Whether a transaction that Doctrine began has written, and no commit or rollback has followed. */
    public bool $uncommitted = false;

    /** Whether a statement has begun a transaction, and none has ended it. */
    public bool $rawTransaction = false;

    /** Whether a statement has set the session's variable `autocommit`. */
    public bool $autocommitSet = false;

    /** @param array<mixed> $context */
    public function log(mixed $level, mixed $message, array $context = []): void
    {
        $sql = is_string($context['sql'] ?? null) ? $context['sql'] : '';
        if (preg_match('/(?:^|;)\s*(?:COMMIT|END|ROLLBACK(?!\s+TO))\b/i', $sql)) {
            $this->rawTransaction = false;
        } elseif (preg_match('/^\s*(?:BEGIN|START\s+TRANSACTION)\b/i', $sql)) {
            $this->rawTransaction = true;
        }
        if ($message === 'Beginning transaction') {
            $this->inTransaction = true;
        } elseif ($message === 'Connecting with parameters {params}') {
            $this->mysql = in_array(((array) $context['params'])['driver'] ?? null, ['pdo_mysql', 'mysqli'], true);
            $this->uncommitted = $this->uncommitted || $this->rawTransaction;
            $this->inTransaction = $this->autocommitSet = false;
        } elseif ($this->mysql && preg_match('/^\s*SET\b.*\bautocommit\b/is', $sql)) {
            $this->autocommitSet = true;
        } elseif ($message === 'Committing transaction' || $message === 'Rolling back transaction'
            || $this->inTransaction && $this->mysql && preg_match(self::COMMITS_ON_MYSQL, $sql)) {
            $this->inTransaction = $this->uncommitted = false;
        } elseif ($this->inTransaction && $sql !== '') {
            $this->uncommitted = ! preg_match('/^\s*(COMMIT|ROLLBACK)[\s;]*$/i', $sql) && ($this->uncommitted || ! preg_match(self::READ, $sql));
        }
    }
}
