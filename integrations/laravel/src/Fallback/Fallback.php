<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Fallback;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\SQLiteConnection;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\SyncQueue;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Queue;
use JobQueue\Laravel\QueueManager;
use PHPUnit\Framework\TestCase;

/**
 * Serves the jobqueue connections with Laravel's database driver when a developer's PHP lacks the extension.
 *
 * The jobs are in an SQLite file of their own, because the application may have no table `jobs`, or may be draining
 * it. The configuration stays as it is, so that a PHP with the extension can use the same cached copy.
 *
 * @internal
 * @phpstan-import-type ConnectionConfig from Settings
 */
final class Fallback
{
    private const REMEDY = 'Install it with "pie install jobqueue/jobqueue-ext".';

    private ?SQLiteConnection $database = null;

    /** The result of file(), which a worker needs before every job. */
    private ?string $file = null;

    public function __construct(private readonly Application $app) {}

    public static function isActive(Application $app): bool
    {
        return !extension_loaded('jobqueue') && $app->environment(QueueManager::DEVELOPMENT);
    }

    public static function missingExtension(string $subject): string
    {
        return "$subject needs the PHP extension jobqueue, which is not loaded. " . self::REMEDY;
    }

    /**
     * @param ConnectionConfig $config
     * @throws \InvalidArgumentException outside development
     */
    public function connect(#[\SensitiveParameter] array $config): DatabaseQueue|SyncQueue
    {
        if (!self::isActive($this->app)) {
            throw new \InvalidArgumentException(
                self::missingExtension("In the environment [{$this->app->environment()}], this queue connection"),
            );
        }
        // Jobs in the application's database roll back with its transaction. Waiting for the commit imitates that.
        $afterCommit = !empty($config['after_commit']) || $this->wouldUseApplicationDatabase($config);
        if (!extension_loaded('pdo_sqlite')) {
            $this->createFileAndNotify(); // Here the file only records that the notice was given.

            return new SyncQueue($afterCommit);
        }

        return new DatabaseQueue(
            $this->database(),
            $this->ensureTable($config),
            explode(',', $config['queue'] ?? '')[0] ?: 'default',
            (int) ($config['retry_after'] ?? 90),
            $afterCommit,
        );
    }

    /** @param ConnectionConfig $config */
    private function wouldUseApplicationDatabase(#[\SensitiveParameter] array $config): bool
    {
        // A test may override the location with "memory:", but its transactions should behave as in production.
        if (($config['dsn'] ?? null) === 'memory:') {
            $config['dsn'] = null;
        }

        return $this->app->make(Store::class)->databaseOf($config) !== null;
    }

    private function database(): SQLiteConnection
    {
        if (!$this->database) {
            $this->createFileAndNotify();
            $this->database = self::open($this->file() ?? ':memory:');
        }

        return $this->database;
    }

    /**
     * Moves the ready jobs from the file to the real queue. A worker with the extension does this, because the
     * developer's web server may use another PHP that lacks it.
     */
    public function moveJobs(string $connection): void
    {
        $driver = $this->hasFile() ? Queue::of($this->app, $connection) : null;
        if (!$driver) {
            return;
        }
        $table = $this->ensureTable(Settings::connection($this->app, $connection));
        $moveNext = static function (SQLiteConnection $db) use ($driver, $table): bool {
            /** @var object{id: int, payload: string, queue: string}|null $row */
            $row = $db
                ->table($table)
                ->whereNull('reserved_at')
                ->where('available_at', '<=', time())
                ->oldest('id')
                ->first();
            if ($row) {
                $driver->pushRaw($row->payload, $row->queue);
                $db->table($table)->delete($row->id);
            }

            return $row !== null;
        };
        do {
            $moved = $this->database()->transaction($moveNext);
        } while ($moved);
        $this->database = null; // Closes the file, because the developer may delete it.
    }

    /** Deletes the jobs that the extension would have kept in this database connection, which has been reset. */
    public function emptyFor(string $database): void
    {
        if (!$this->hasFile()) {
            return;
        }
        foreach (Settings::connections($this->app) as $config) {
            if (
                ($config['driver'] ?? null) === 'jobqueue' &&
                $this->app->make(Store::class)->databaseOf($config) === $database
            ) {
                $this->database()->table($this->ensureTable($config))->delete();
            }
        }
    }

    /**
     * Returns the path of the SQLite file, or null in a test, which starts with an empty database in memory. Git
     * ignores the directory, and cache:clear keeps the file.
     */
    private function file(): ?string
    {
        return class_exists(TestCase::class, autoload: false) && $this->app->runningUnitTests()
            ? null
            : ($this->file ??= $this->app->storagePath("framework/cache/jobqueue-{$this->app->environment()}.sqlite"));
    }

    private function hasFile(): bool
    {
        return extension_loaded('pdo_sqlite') && file_exists((string) $this->file());
    }

    /**
     * Creates the file if it is missing, and then tells the developer that the fallback is in use. A notice in every
     * process would flood the log, because queue:listen starts one for each poll.
     */
    private function createFileAndNotify(): void
    {
        $file = $this->file();
        if ($file === null || file_exists($file)) {
            return;
        }
        $this->app->make('files')->makeDirectory(dirname($file), 0777, recursive: true, force: true);
        // If several processes get here at once, only the one that creates the file gives the notice.
        if (!@fopen($file, 'x')) {
            return;
        }
        $notice =
            "The PHP extension jobqueue is not loaded, so in development Laravel's " .
            (extension_loaded('pdo_sqlite') ? "database driver keeps jobs in $file. " : 'sync driver runs jobs. ') .
            "Steps run in place, and jobqueue's limits and attributes do not apply.";
        $this->app->make('log')->notice($notice);
        if ($this->app->runningInConsole()) {
            file_put_contents('php://stderr', "$notice\n");
        }
    }

    /**
     * Creates the table for a connection's jobs if it is missing, and returns its name. Connections that would keep
     * their jobs in the same place with the extension share a table.
     *
     * @param ConnectionConfig $config
     */
    private function ensureTable(#[\SensitiveParameter] array $config): string
    {
        $store = empty($config['dsn']) ? $config['store'] ?? 'database' : $config['dsn'];
        $table = 'jobs_' . hash('crc32b', $store);
        $this->database()->statement(
            "CREATE TABLE IF NOT EXISTS $table (id INTEGER PRIMARY KEY AUTOINCREMENT, queue TEXT, payload TEXT, " .
                'attempts INTEGER, reserved_at INTEGER, available_at INTEGER, created_at INTEGER)',
        );

        return $table;
    }

    private static function open(string $file): SQLiteConnection
    {
        $pdo = new ImmediatePdo("sqlite:$file");
        $pdo->exec('PRAGMA synchronous = OFF');

        return new SQLiteConnection(
            $pdo,
            $file,
            config: ['name' => 'jobqueue', 'driver' => 'sqlite', 'transaction_mode' => 'IMMEDIATE'],
        );
    }
}
