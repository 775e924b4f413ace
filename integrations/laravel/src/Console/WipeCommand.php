<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Database\Console\WipeCommand as Base;
use Illuminate\Database\SQLiteConnection;
use JobQueue\Laravel\Database\SchemaCommands;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * Extends db:wipe, which migrate:fresh also calls, to delete the jobs that belong to the database too.
 *
 * Laravel empties an SQLite database by truncating the file. That corrupts an open file in WAL mode, and jobqueue sets
 * that mode on any file in which it keeps jobs. This command drops the tables of such a file instead.
 *
 * @internal
 */
#[AsCommand(name: 'db:wipe')]
final class WipeCommand extends Base
{
    protected function dropAllTables($database, mixed ...$arguments)
    {
        $db = $this->laravel->make('db')->connection($database);
        $this->laravel->make(SchemaCommands::class)->emptyStores($db); // First, because it may refuse the store.
        $isWal = $db instanceof SQLiteConnection && $db->scalar('PRAGMA journal_mode') === 'wal';
        if ($isWal) {
            self::dropSqliteTables($db);
        } else {
            parent::dropAllTables($database, ...$arguments);
        }
    }

    private static function dropSqliteTables(SQLiteConnection $db): void
    {
        $sql = "SELECT name, type FROM sqlite_master WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*'";
        /** @var array<string> $types */
        $types = array_column($db->select($sql), 'type', 'name');
        $db->getSchemaBuilder()->withoutForeignKeyConstraints(
            fn() => $db->transaction(function () use ($db, $types): void {
                foreach ($types as $name => $type) {
                    $db->statement(sprintf('DROP %s IF EXISTS "%s"', $type, str_replace('"', '""', (string) $name)));
                }
            }),
        );
    }
}
