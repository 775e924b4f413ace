<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Database\Console\WipeCommand as Base;
use Illuminate\Database\SQLiteConnection;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * db:wipe, which migrate:fresh also calls. Laravel empties an SQLite database by truncating the file, which corrupts it
 * while a store has it open. If the file holds a store, this command drops the tables instead.
 *
 * @internal
 */
#[AsCommand(name: 'db:wipe')]
final class WipeCommand extends Base
{
    protected function dropAllTables($database)
    {
        $db = $this->laravel['db']->connection($database);
        $types =
            $db instanceof SQLiteConnection
                ? array_column(
                    $db->select(
                        "SELECT name, type FROM sqlite_master WHERE type IN ('table', 'view') " .
                            "AND name NOT GLOB 'sqlite_*'",
                    ),
                    'type',
                    'name',
                )
                : [];
        if (!isset($types['jobqueue_schema_version'])) {
            return parent::dropAllTables($database);
        }
        $db->getSchemaBuilder()->withoutForeignKeyConstraints(
            fn() => $db->transaction(function () use ($db, $types): void {
                foreach ($types as $name => $type) {
                    $db->statement(sprintf('DROP %s IF EXISTS "%s"', $type, str_replace('"', '""', (string) $name)));
                }
            }),
        );
    }
}
