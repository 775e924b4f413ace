<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Platforms\PostgreSQLPlatform;
use Doctrine\DBAL\Schema\AbstractAsset;
use Doctrine\Persistence\ConnectionRegistry;

/**
 * Hides the tables of a store from Doctrine's schema tools on one connection. Doctrine combines it with the application's own filter.
 *
 * @internal
 */
final class SchemaFilter
{
    /** The tables and sequences in PostgreSQL's schema "jobqueue", where the application may have its own. Elsewhere, names have a prefix. */
    public const POSTGRES_NAMES = [
        'activity', 'attachment', 'blocked', 'blocked_gap', 'capacity', 'commit_barrier', 'control', 'coordinator', 'delayed', 'job', 'job_detail',
        'job_seq_seq', 'journal', 'journal_seq_seq', 'kv', 'listener', 'metric', 'pause', 'ready', 'rescued', 'reserved', 'scan_epoch',
        'schema_version', 'size_delta', 'worker', 'worker_key',
    ];

    /** Finds the schemas of stores by their tables, so it does not depend on the option `schema` or on which application uses them. */
    public const POSTGRES_SCHEMAS = <<<'SQL'
        SELECT schemaname FROM pg_tables WHERE tablename = 'jobqueue_commit_barrier' OR (schemaname, tablename) = ('jobqueue', 'commit_barrier')
        SQL;

    public function __construct(private readonly ConnectionRegistry $registry, private readonly string $connectionName) {}

    /**
     * Returns whether the schema tools may see the table or sequence.
     *
     * @param string|AbstractAsset<*> $asset
     */
    public function __invoke(string|AbstractAsset $asset): bool
    {
        $parts = explode('.', str_replace(['"', '`'], '', is_string($asset) ? $asset : $asset->getName()));
        $name = array_pop($parts);
        if (! in_array($name, self::POSTGRES_NAMES, true)) {
            return ! str_starts_with($name, 'jobqueue_');
        }
        /** @var Connection $db */
        $db = $this->registry->getConnection($this->connectionName);

        // Doctrine omits the current schema from the name of a table.
        return ! $db->getDatabasePlatform() instanceof PostgreSQLPlatform || ($parts[0] ?? $db->fetchOne('SELECT current_schema()')) !== 'jobqueue';
    }
}
