<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Platforms\PostgreSQLPlatform;
use Doctrine\ORM\Tools\Event\GenerateSchemaEventArgs;
use Symfony\Component\Console\Event\ConsoleCommandEvent;

/**
 * Keeps the PostgreSQL schema of a store from changing the result of Doctrine's schema and migration commands. A filter
 * can hide only the tables.
 *
 * @internal
 */
final class SchemaCommands
{
    /**
     * Finds the schemas of stores by their tables, so it does not depend on the option `schema` or on which application
     * uses them.
     */
    private const STORE_SCHEMAS = "SELECT schemaname FROM pg_tables WHERE tablename = 'jobqueue_commit_barrier'";

    /**
     * A schema that is named like the role becomes the current one. Doctrine would then drop the tables in "public".
     */
    private const REPLACES_PUBLIC = <<<'SQL'
    SELECT current_schema() = current_user AND bool_and(schemaname = 'public') FROM pg_tables
    WHERE schemaname IN ('public', current_schema()) AND NOT starts_with(tablename, 'jobqueue_')
    SQL;

    /** The name of the running command, unless it ignores the existing schema. */
    private string $command = '';

    public function onCommand(ConsoleCommandEvent $event): void
    {
        $this->command = $event->getInput()->hasParameterOption('--from-empty-schema')
            ? ''
            : (string) $event->getCommand()?->getName();
    }

    /**
     * Without this, every generated migration would create the schema in down(), and there would never be "no changes".
     */
    public function postGenerateSchema(GenerateSchemaEventArgs $event): void
    {
        $db = $event->getEntityManager()->getConnection();
        if (
            !($db->getDatabasePlatform() instanceof PostgreSQLPlatform) ||
            !preg_match('/^doctrine:(schema:update|migrations:diff)$/', $this->command)
        ) {
            return;
        }
        /** @var list<string> $names */
        $names = $db->fetchFirstColumn(self::STORE_SCHEMAS);
        $current = $db->fetchOne('SELECT current_schema()');
        $storeIsCurrent = in_array($current, $names, true);
        if ($storeIsCurrent && $db->fetchOne(self::REPLACES_PUBLIC)) {
            throw new \LogicException(
                sprintf(
                    'The schema "%s" of the job store is named like the database role, ' .
                        'so Doctrine would move your tables there. ' .
                        'Choose another one with the DSN option "schema" and drop this one, ' .
                        'or set the role\'s search_path to "public".',
                    $current,
                ),
            );
        }
        if ($this->command !== 'doctrine:migrations:diff') {
            return;
        }
        // The command adds only the current schema.
        foreach ($storeIsCurrent ? [...$names, 'public'] : $names as $name) {
            if ($name !== $current && !$event->getSchema()->hasNamespace($name)) {
                $event->getSchema()->createNamespace($name);
            }
        }
    }
}
