<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Psr\Log\AbstractLogger;

/**
 * Follows the statements of one Doctrine connection, as the logger of Doctrine's logging middleware. It knows two things that the
 * database client cannot tell: that a transaction on MySQL has only read, and that a transaction was lost with its connection.
 *
 * @internal
 */
final class WriteTracker extends AbstractLogger
{
    private const READ = '~^(?:[\s(]|--.*\n|/\*[^!].*?\*/)*+(?:(?:SELECT|SHOW|SET|SAVEPOINT|RELEASE|ROLLBACK|DESCRIBE|EXPLAIN(?!\s+ANALY))\b
        |WITH\b(?![\s\S]*\b(?:INSERT|UPDATE|DELETE|MERGE)\b))~ix';

    /** Whether a transaction that Doctrine began has written, and no commit or rollback has followed. */
    public bool $uncommitted = false;

    private bool $inTransaction = false;

    /** @param array<mixed> $context */
    public function log(mixed $level, mixed $message, array $context = []): void
    {
        $sql = is_string($context['sql'] ?? null) ? $context['sql'] : null;
        if ($message === 'Beginning transaction') {
            $this->inTransaction = true;
        } elseif ($message === 'Connecting with parameters {params}') {
            $this->inTransaction = false;
        } elseif ($message === 'Committing transaction' || $message === 'Rolling back transaction') {
            $this->inTransaction = $this->uncommitted = false;
        } elseif ($this->inTransaction && $sql !== null) {
            $this->uncommitted = ! preg_match('/^\s*(COMMIT|ROLLBACK)[\s;]*$/i', $sql) && ($this->uncommitted || ! preg_match(self::READ, $sql));
        }
    }
}
