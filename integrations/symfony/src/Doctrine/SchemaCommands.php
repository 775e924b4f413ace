<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Platforms\PostgreSQLPlatform;
use Doctrine\DBAL\Schema\Schema;
use Doctrine\ORM\Tools\Event\GenerateSchemaEventArgs;
use Symfony\Component\Console\Event\ConsoleCommandEvent;

/**
 * Keeps jobqueue's PostgreSQL schema out of the results of doctrine:migrations:diff and doctrine:schema:update.
 *
 * These commands compare the database with a target that Doctrine generates from the entities. jobqueue's tables are in
 * a schema of their own. SchemaFilter hides the tables, but cannot hide that schema, so every generated migration would
 * create it in down(). This listener adds the schema to the target, so that both sides are equal.
 *
 * @internal
 */
final class SchemaCommands
{
    /**
     * Lists the schemas that contain a store, by a table that every store has. This also finds those of other
     * applications, whatever their option `schema` is.
     */
    private const STORE_SCHEMAS = "SELECT schemaname FROM pg_tables WHERE tablename = 'jobqueue_commit_barrier'";

    /** If the current schema is named like the role, lists the tables of "public" that it does not have. */
    private const SHADOWED_TABLES = <<<'SQL'
    SELECT tablename FROM pg_tables WHERE schemaname = 'public' AND current_schema() = current_user
    EXCEPT SELECT tablename FROM pg_tables WHERE schemaname = current_schema()
    SQL;

    private const DIFF = 'doctrine:migrations:diff';
    private const UPDATE = 'doctrine:schema:update';

    /** The name of the running command, or "" with --from-empty-schema, which does not read the database. */
    private string $command = '';

    public function onCommand(ConsoleCommandEvent $event): void
    {
        $this->command = $event->getInput()->hasParameterOption('--from-empty-schema')
            ? ''
            : (string) $event->getCommand()?->getName();
    }

    /** Doctrine calls this when it has generated the target. */
    public function postGenerateSchema(GenerateSchemaEventArgs $event): void
    {
        $db = $event->getEntityManager()->getConnection();
        $isPostgres = $db->getDatabasePlatform() instanceof PostgreSQLPlatform;
        if (!$isPostgres || !in_array($this->command, [self::DIFF, self::UPDATE], true)) {
            return;
        }

        /** @var list<string> $schemas */
        $schemas = $db->fetchFirstColumn(self::STORE_SCHEMAS);
        $currentSchema = $db->fetchOne('SELECT current_schema()');
        $target = $event->getSchema();
        if (in_array($currentSchema, $schemas, true)) {
            self::refuseToShadowPublic($db, $currentSchema, $target);
            // Doctrine adds the current schema to the target by itself. That is normally "public", but here it is the
            // store's, so "public" has to be added too.
            $schemas[] = 'public';
        }
        // doctrine:schema:update writes no down(), so it needs only the check above.
        if ($this->command !== self::DIFF) {
            return;
        }

        foreach ($schemas as $schema) {
            if ($schema !== $currentSchema && !$target->hasNamespace($schema)) {
                $target->createNamespace($schema);
            }
        }
    }

    /**
     * Throws if the store's schema has replaced "public" as the current one. By default, PostgreSQL prefers a schema
     * that is named like the role. Doctrine would then drop the application's tables and create them again there.
     */
    private static function refuseToShadowPublic(Connection $db, string $storeSchema, Schema $target): void
    {
        /** @var list<string> $tables */
        $tables = $db->fetchFirstColumn(self::SHADOWED_TABLES);
        if (array_filter($tables, $target->hasTable(...))) {
            throw new \LogicException(
                "The schema \"$storeSchema\" of the job store is named like the database role, " .
                    'so Doctrine would move your tables there. ' .
                    'Choose another one with the DSN option "schema" and drop this one, ' .
                    'or set the role\'s search_path to "public".',
            );
        }
    }
}
