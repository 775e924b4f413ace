<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Database;

use Illuminate\Console\OutputStyle;
use Illuminate\Console\View\Components\Factory;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\Events;
use Illuminate\Database\MySqlConnection;
use Illuminate\Database\PostgresConnection;
use Illuminate\Database\SQLiteConnection;
use Illuminate\Support\Collection;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Queue;
use JobQueue\QueueException;
use Symfony\Component\Console\Input\ArrayInput;
use Symfony\Component\Console\Output\ConsoleOutput;

/**
 * Makes Artisan's database commands cover jobqueue's tables if they belong to the application's database. Unlike
 * Laravel's table `jobs`, they are not created by a migration of the application.
 *
 * - migrate also creates or upgrades the tables, and checks the default queue connection wherever its store is.
 * - migrate:reset and migrate:refresh delete the jobs outside production. WipeCommand does so for db:wipe.
 * - schema:dump writes a file that a MySQL user without special privileges can load.
 *
 * @internal
 */
final class SchemaCommands
{
    /** A whole function or procedure of jobqueue in the output of mysqldump. */
    private const ROUTINE = '/^DELIMITER ;;\nCREATE DEFINER=\S+ (FUNCTION|PROCEDURE) [`"]jobqueue_.*?^DELIMITER ;\n/ms';

    public function __construct(private readonly Application $app, private readonly Store $store) {}

    /** Empties the stores of a database, so that old jobs do not act on new rows with the same ids. */
    public function emptyStores(Connection $db): void
    {
        $this->app->make(Fallback::class)->emptyFor((string) $db->getName());
        foreach ($this->store->queueConnectionsOf($db) as $config) {
            $dsn = $this->store->dsn($config);
            if ($db instanceof PostgresConnection) {
                self::emptyTables($db, $config['options']['schema'] ?? self::schemaInDsn($dsn));
            } elseif ($db instanceof MySqlConnection) {
                self::emptyTables($db, $db->getDatabaseName());
            } else {
                // An SQLite store is usually a file of its own, next to the application's.
                $file = (string) Store::fileOf($dsn);
                if (is_file($file)) {
                    self::emptyTables(new SQLiteConnection(new \PDO("sqlite:$file")), schema: 'main');
                }
            }
        }
    }

    private static function schemaInDsn(#[\SensitiveParameter] string $dsn): string
    {
        $query = explode('?', $dsn, 2)[1] ?? '';
        parse_str($query, $parameters);

        /** @var string */
        return $parameters['schema'] ?? 'jobqueue';
    }

    /** The store works without any initial rows. */
    private static function emptyTables(Connection $db, string $schema): void
    {
        $verb = $db instanceof PostgresConnection ? 'TRUNCATE' : 'DELETE FROM';
        $quotedSchema = $db->getQueryGrammar()->wrap($schema);
        /** @var Collection<int, string> $statements */
        $statements = collect();
        foreach ($db->getSchemaBuilder()->getTables() as $table) {
            $isInSchema = ($table['schema'] ?? $schema) === $schema;
            if ($isInSchema && preg_match('/^jobqueue_\w+$/', $table['name'])) {
                $statements->push("$verb $quotedSchema.{$table['name']}");
            }
        }

        // The transaction may deadlock with a running worker, and is then repeated.
        $db->transaction(fn() => $statements->each(fn($sql) => $db->statement($sql)), attempts: 10);
    }

    /** Deletes the jobs if the database has been reset, which shows in an empty list of applied migrations. */
    public function emptyAfterReset(Events\MigrationsEvent $event): void
    {
        // In production, an empty list more likely means that the tables were made without migrations.
        if (!empty($event->options['pretend']) || $this->app->isProduction()) {
            return;
        }

        $db = $this->app->make('db')->connection();
        $wasRolledBack = $event instanceof Events\MigrationsEnded && $event->method === 'down';
        // A developer may have deleted the SQLite file, but not the store next to it.
        $mayBeNewFile = $event instanceof Events\MigrationsStarted && $db instanceof SQLiteConnection;
        if (!$wasRolledBack && !$mayBeNewFile) {
            return;
        }

        $hasNoMigrations = rescue(fn() => !$this->app->make('migration.repository')->getRan(), report: false);
        if ($hasNoMigrations) {
            $this->emptyStores($db);
        }
    }

    /**
     * Creates or upgrades jobqueue's tables. The first dispatch would do that too, but it may be inside a transaction,
     * and MySQL cannot use tables that are newer than the transaction. If a dispatch would fail, this throws before the
     * application's migrations have changed anything. An outage of Redis only causes a warning.
     */
    public function migrate(Events\MigrationsStarted|Events\NoPendingMigrations $event): void
    {
        if ($event->method !== 'up' || !empty($event->options['pretend'])) {
            return;
        }
        $names = array_keys($this->store->queueConnectionsOf($this->app->make('db')->connection()));
        // A test migrates before it can call Queue::fake(), and may have no queue server.
        if (!$this->app->runningUnitTests() && !Fallback::isActive($this->app)) {
            $names[] = Settings::defaultConnection($this->app);
            $this->warnOfFailoversToSameStore();
        }
        foreach (array_unique($names) as $name) {
            try {
                $this->migrateStore((string) $name);
            } catch (QueueException $e) {
                // Redis needs no preparation, and its outage must not block the release that may repair it.
                if (!$e->isRetryable() || !Store::isOnRedis(Settings::connection($this->app, (string) $name))) {
                    throw $e;
                }
                $this->warn("The Redis store of the queue connection [$name] was not checked: {$e->getMessage()}");
            }
        }
    }

    /** The connections in `replaces` share one store, so none can stand in for another. */
    private function warnOfFailoversToSameStore(): void
    {
        $replaced = $this->app->make(Settings::class)->replaced();
        foreach (Settings::connections($this->app) as $name => $config) {
            /** @var list<string> $members */
            $members = ($config['driver'] ?? null) === 'failover' ? $config['connections'] ?? [] : [];
            $same = array_values(array_intersect($members, [Settings::CONNECTION, ...$replaced]));
            if (count($same) > 1) {
                $standby = array_values(array_intersect(array_reverse($same), $replaced))[0] ?? $same[1];
                $this->warn(
                    "The queue connection [$name] cannot fail over from [$same[0]] to [$same[1]], because " .
                        '"replaces" in config/jobqueue.php gives both the same store. ' .
                        sprintf(
                            'In config/queue.php, fail over to [%s] instead of [%s], and run queue:work for it.',
                            $standby . Settings::OLD,
                            $standby,
                        ),
                );
            }
        }
    }

    /** Laravel's events give no access to the output of the command. */
    private function warn(string $message): void
    {
        if ($this->app->runningInConsole()) {
            (new Factory(new OutputStyle(new ArrayInput([]), (new ConsoleOutput())->getErrorOutput())))->warn($message);
        } else {
            $this->app->make('log')->warning($message);
        }
    }

    /** Creates or upgrades the store of a queue connection, if it has one, and throws if a dispatch would. */
    public function migrateStore(string $name): void
    {
        try {
            Queue::of($this->app, $name)?->native()->migrate();
        } catch (QueueException $e) {
            // Only a dispatch through the application's connection needs MySQL's stored routines (rule B12).
            $db = $this->app->make('db')->connection($this->store->databaseOf(Settings::connection($this->app, $name)));
            if ($e->errorCode !== 'unsupported' || isset($this->store->queueConnectionsOf($db)[$name])) {
                throw $e;
            }
        }
    }

    /**
     * Only an administrator can load a MySQL dump that names another user as a definer or, with binary logging, that
     * creates a function. Laravel dumps with --routines, so this removes ours, which migrate() creates again.
     */
    public function makeDumpPortable(Events\SchemaDumped $event): void
    {
        if ($event->connection instanceof MySqlConnection) {
            $dump = $this->app->make('files')->get($event->path);
            file_put_contents($event->path, preg_replace(self::ROUTINE, '', $dump) ?? $dump);
        }
    }
}
