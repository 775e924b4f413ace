<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Platforms\PostgreSQLPlatform;
use Doctrine\ORM\Tools\Event\GenerateSchemaEventArgs;
use Symfony\Component\Console\Event\ConsoleCommandEvent;

/**
 * Keeps the PostgreSQL schema of a store from changing the result of Doctrine's schema and migration commands. A filter can hide
 * only the tables.
 *
 * @internal
 */
final class SchemaCommands
{
    /** The name of the running command, unless it ignores the existing schema. */
    public string $command = '';

    public function onCommand(ConsoleCommandEvent $event): void
    {
        $this->command = $event->getInput()->hasParameterOption('--from-empty-schema') ? '' : (string) $event->getCommand()?->getName();
    }

    /** Without this, every generated migration would create the schema in down(), and there would never be "no changes". */
    public function postGenerateSchema(GenerateSchemaEventArgs $event): void
    {
        $db = $event->getEntityManager()->getConnection();
        if ($this->command !== 'doctrine:migrations:diff' || ! $db->getDatabasePlatform() instanceof PostgreSQLPlatform) {
            return;
        }
        /** @var list<string> $names */
        $names = $db->fetchFirstColumn(SchemaFilter::POSTGRES_SCHEMAS);
        $current = $db->fetchOne('SELECT current_schema()');
        // The command adds only the current schema, which is not "public" if a store's has taken its place (see SearchPath).
        foreach (in_array($current, $names, true) ? [...$names, 'public'] : $names as $name) {
            if ($name !== $current && ! $event->getSchema()->hasNamespace($name)) {
                $event->getSchema()->createNamespace($name);
            }
        }
    }
}
