<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Configuration;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Database\ConnectionResolverInterface;
use Illuminate\Support\Arr;
use Illuminate\Support\ConfigurationUrlParser;
use Illuminate\Support\Str;
use JobQueue\Internal\QueueInternals;
use JobQueue\Shared\MysqlSettings;

/**
 * Builds the DSN of the store.
 *
 * A queue connection has either the setting `dsn`, or a `store` such as "redis:cache" that names a connection in
 * config/database.php.
 *
 * @internal
 * @phpstan-import-type Section from RedisDsn
 * @phpstan-type DatabaseConfig array{
 *     driver: string,
 *     database: string,
 *     password?: ?scalar,
 *     prefix?: ?string,
 *     search_path?: string|list<string>|null,
 *     schema?: string|list<string>|null,
 *     server_options?: array{search_path?: string, ...}|null,
 *     options?: ?array<mixed>,
 *     write?: array{0?: array<mixed>, ...}|null,
 *     ...
 * }
 * @phpstan-type BootConfig array{default: string, connections: array<string, DatabaseConfig>, redis: Section}
 * @phpstan-import-type ConnectionConfig from Settings
 */
final class Store
{
    private const ALLOWED_STORES =
        'database, database:NAME, redis, redis:NAME or sqlite ' . '(a connection string belongs in "dsn")';

    /** A `store` on Redis, or a DSN with one of Redis's schemes (doc/reference/dsn.md). */
    public const REDIS_LOCATION = '/^(redis|valkey|tcp:|tls:|unix:)/i';

    /** Appended to the name of an SQLite database to name its store. The skeleton's .gitignore covers the result. */
    private const FILE_SUFFIX = '-jobqueue';

    /**
     * config/database.php before the service providers boot. Tenancy packages change it later, and the store must not
     * follow them.
     *
     * @var BootConfig
     */
    private readonly array $bootConfig;

    /** @var array<string, \JobQueue\Queue> by database connection; see retain() */
    private array $retained = []; // @phpstan-ignore property.onlyWritten (it only holds references)

    public function __construct(private readonly Application $app)
    {
        /** @var array{default?: string, connections?: array<string, DatabaseConfig>, redis?: Section} $config */
        $config = $app->make('config')->get('database');
        $this->bootConfig = $config + ['default' => '', 'connections' => [], 'redis' => []];
    }

    /**
     * The name of the database connection that a queue connection takes its store from, if any.
     *
     * @param ConnectionConfig $config
     */
    public function databaseOf(#[\SensitiveParameter] array $config): ?string
    {
        $store = $config['store'] ?? 'database';
        if (empty($config['dsn']) && is_string($store) && preg_match('/^database(?::(.+))?$/', $store, $match)) {
            return $match[1] ?? $this->bootConfig['default'];
        }

        return null;
    }

    /**
     * Whether the store is Redis. A test's DSN "memory:" does not change the result.
     *
     * @param ConnectionConfig $config
     */
    public static function isOnRedis(#[\SensitiveParameter] array $config): bool
    {
        $location = empty($config['dsn']) || $config['dsn'] === 'memory:' ? $config['store'] ?? '' : $config['dsn'];

        return (bool) preg_match(self::REDIS_LOCATION, $location);
    }

    /**
     * @param ConnectionConfig $config
     * @throws \InvalidArgumentException if the settings name no store that can be used
     */
    public function dsn(#[\SensitiveParameter] array $config): string
    {
        if (!empty($config['dsn'])) {
            // A relative path becomes absolute, because the web server and the worker have different directories.
            return (string) preg_replace_callback(
                '~^sqlite:(?![/:])~',
                fn() => self::sqlite($this->app->basePath() . '/'),
                $config['dsn'],
            );
        }

        $database = $this->databaseOf($config);
        if ($database !== null) {
            $dsn = self::storeDsnFor($this->dsnOfConnection($database));
            $this->refuseSharedDatabase($database, hasOwnSchema: !empty($config['options']['schema']));

            return $dsn;
        }
        $store = $config['store'] ?? null;
        if ($store === 'sqlite') {
            return self::sqlite($this->app->databasePath('jobqueue.sqlite'));
        }
        if (is_string($store) && preg_match('~^redis(?::([^/]+))?$~', $store, $match)) {
            return RedisDsn::of($match[1] ?? 'default', $this->bootConfig['redis']);
        }

        throw Settings::invalid('store', $store, self::ALLOWED_STORES);
    }

    /**
     * A table prefix or a schema keeps applications apart in one database, such as staging and production. The store
     * follows neither, so they would run each other's jobs.
     */
    private function refuseSharedDatabase(string $name, bool $hasOwnSchema): void
    {
        $settings = self::writeSettings($this->bootConfig['connections'][$name]);
        $isPostgres = $settings['driver'] === 'pgsql';
        if ($settings['driver'] === 'sqlite' || ($isPostgres && $hasOwnSchema)) {
            return;
        }
        [$searchPath, $prefix] = self::schemaAndPrefix($settings);
        // The application's tables are in the first schema of a path such as "public, extensions".
        $schema = $isPostgres ? Str::match('/[^\s,"\']+/', implode(',', (array) $searchPath)) : '';
        if (!$prefix && in_array($schema, ['', 'public'], true)) {
            $this->refuseOwnQueueTable($name);

            return;
        }

        $cause = $prefix ? "the table prefix \"$prefix\"" : "the schema \"$schema\"";
        $remedy = $isPostgres
            ? 'JOBQUEUE_SCHEMA ("options.schema" in config/jobqueue.php) to a schema'
            : 'JOBQUEUE_DSN ("dsn" in config/jobqueue.php) to a database, such as mysql://user:password@host/name,';

        throw new \InvalidArgumentException(
            "Invalid configuration: the database connection [$name] has $cause, which does not apply to jobqueue's " .
                "tables. Applications in that database would run each other's jobs. " .
                "Set $remedy that holds no other application's jobs.",
        );
    }

    /**
     * DB_QUEUE_TABLE can keep applications apart in the same way. More often, it only frees the name "jobs" for another
     * table, so an explicit `store` is enough to confirm that the application has the database to itself.
     */
    private function refuseOwnQueueTable(string $database): void
    {
        $tables = [];
        foreach (Settings::connections($this->app) as $config) {
            $isStock = ($config['driver'] ?? null) === 'database';
            if ($isStock && ($config['connection'] ?? null ?: $this->bootConfig['default']) === $database) {
                $tables[] = $config['table'] ?? 'jobs';
            }
        }
        if (!$tables || in_array('jobs', $tables, true) || filled($this->app->make('config')->get('jobqueue.store'))) {
            return;
        }

        throw new \InvalidArgumentException(
            "Invalid configuration: the queue table \"$tables[0]\" does not apply to jobqueue. Applications that " .
                "share the database [$database] would run each other's jobs. If this is the only one, set " .
                "JOBQUEUE_STORE=database:$database (\"store\" in config/jobqueue.php). Otherwise, set JOBQUEUE_DSN " .
                "or, on PostgreSQL, JOBQUEUE_SCHEMA to a place that holds no other application's jobs.",
        );
    }

    /**
     * Keeps the connection of $queue open for as long as the application lives, like Laravel's own to $database. Octane
     * keeps the application between requests, but discards the queue manager.
     */
    public function retain(string $database, \JobQueue\Queue $queue): void
    {
        $this->retained[$database] = $queue;
    }

    /** The path in "sqlite:PATH?OPTIONS" or "sqlite:///PATH?OPTIONS", or null for other stores. */
    public static function fileOf(#[\SensitiveParameter] string $dsn): ?string
    {
        return preg_match('~^sqlite:(?://(?=/))?([^?]+)~', $dsn, $match) ? rawurldecode($match[1]) : null;
    }

    /**
     * The queue connections whose store belongs to the database that $db is connected to. The name of $db does not
     * tell, because parallel tests and tenancy packages repoint it to another database, schema or table prefix.
     *
     * @return array<string, ConnectionConfig> their settings, by name
     */
    public function queueConnectionsOf(Connection $db): array
    {
        // A missing extension or an invalid store is reported when the queue is used.
        return array_filter(
            Settings::connections($this->app),
            fn(#[\SensitiveParameter] $config) => ($config['driver'] ?? null) === 'jobqueue' &&
                rescue(fn() => $this->storeBelongsTo($db, $config), report: false),
        );
    }

    /** @param ConnectionConfig $queueConfig */
    private function storeBelongsTo(Connection $db, #[\SensitiveParameter] array $queueConfig): bool
    {
        $name = $this->databaseOf($queueConfig);
        // A store that names no database connection is taken to have the schema and prefix of the default one.
        $settingsAtBoot = self::expandUrl($this->bootConfig['connections'][$name ?? $this->bootConfig['default']]);
        // For an SQLite connection, dsn() would return the separate file next to the database.
        $dsn = $name === null ? $this->dsn($queueConfig) : $this->dsnOfConnection($name);
        $client = new \JobQueue\Queue($dsn); // This does not connect. It only serves to compare the two DSNs.
        $settings = self::settingsOf($db);
        $databaseDsn = $this->databaseDsn($settings);

        return self::schemaAndPrefix($settingsAtBoot) === self::schemaAndPrefix($settings) &&
            $databaseDsn !== null &&
            QueueInternals::usesDatabase($client, $databaseDsn);
    }

    /** @return DatabaseConfig */
    public static function settingsOf(Connection $db): array
    {
        /** @var DatabaseConfig */
        return $db->getConfig();
    }

    /**
     * @param DatabaseConfig $settings
     * @return array{string|list<string>, string}
     */
    private static function schemaAndPrefix(#[\SensitiveParameter] array $settings): array
    {
        $atLogin = $settings['server_options']['search_path'] ?? 'public'; // since Laravel 13

        return [$settings['search_path'] ?? ($settings['schema'] ?? $atLogin), $settings['prefix'] ?? ''];
    }

    /**
     * Returns the DSN of the store that belongs to a database. That is the database itself, except that SQLite gets a
     * separate file, because a worker's writes would make the application's queries fail. Symbolic links are resolved,
     * because deployment tools link one database into each release.
     */
    private static function storeDsnFor(#[\SensitiveParameter] string $databaseDsn): string
    {
        $file = self::fileOf($databaseDsn);

        return $file === null ? $databaseDsn : self::sqlite((realpath($file) ?: $file) . self::FILE_SUFFIX);
    }

    private function dsnOfConnection(string $name): string
    {
        $connections = $this->bootConfig['connections'];
        $config = self::expandUrl(
            $connections[$name] ?? throw self::unknownConnection("database:$name", array_keys($connections)),
        );

        return $this->databaseDsn($config) ??
            throw Settings::invalid(
                "the driver of the store's connection [$name]",
                $config['driver'] ?? null,
                'sqlite, pgsql, mysql or mariadb',
            );
    }

    /**
     * Converts the settings of a database connection to a DSN, or to null if its driver cannot hold a store.
     *
     * @param DatabaseConfig $config
     */
    public function databaseDsn(#[\SensitiveParameter] array $config): ?string
    {
        $config = self::writeSettings($config);
        $server = [
            'user' => $config['username'] ?? null,
            'password' => (string) ($config['password'] ?? ''), // env() turns "false" into false.
            'host' => Arr::first((array) ($config['host'] ?? null)),
            'port' => $config['connect_via_port'] ?? ($config['port'] ?? null),
            'path' => $config['connect_via_database'] ?? ($config['database'] ?? null),
        ];
        $socket = $config['unix_socket'] ?? null;

        return match ($config['driver'] ?? null) {
            'sqlite' => $this->sqliteDatabase($config['database']),
            'pgsql' => QueueInternals::buildDsn(
                'postgresql',
                $server + array_intersect_key($config, array_flip(['sslmode', 'sslcert', 'sslkey', 'sslrootcert'])),
            ),
            'mysql', 'mariadb' => QueueInternals::buildDsn(
                'mysql',
                MysqlSettings::socket('pdo_mysql', $socket ? null : $server['host'], $socket) +
                    MysqlSettings::pdoTls($config['options'] ?? []) +
                    $server,
            ),
            default => null,
        };
    }

    /**
     * With separate read and write servers, the first write server is used.
     *
     * @param DatabaseConfig $config
     * @return DatabaseConfig
     */
    private static function writeSettings(#[\SensitiveParameter] array $config): array
    {
        $config = self::expandUrl($config);
        $write = $config['write'] ?? [];

        /** @var DatabaseConfig */
        return array_merge($config, $write[0] ?? $write);
    }

    /**
     * Replaces a connection's `url` by the separate settings that it contains.
     *
     * @param array<mixed>|string $config
     * @return DatabaseConfig
     */
    public static function expandUrl(#[\SensitiveParameter] array|string $config): array
    {
        try {
            /** @var DatabaseConfig */
            return (new ConfigurationUrlParser())->parseConfiguration($config);
        } catch (\InvalidArgumentException $e) {
            throw new \InvalidArgumentException($e->getMessage()); // The original's stack trace has the URL.
        }
    }

    /** @param list<int|string> $names */
    public static function unknownConnection(string $store, array $names): \InvalidArgumentException
    {
        return Settings::invalid('store', $store, 'a connection in config/database.php: ' . implode(', ', $names));
    }

    private function sqliteDatabase(string $path): string
    {
        if ($path === ':memory:' || str_contains($path, 'mode=memory')) {
            return 'memory:';
        }

        return self::sqlite(str_starts_with($path, '/') ? $path : $this->app->basePath($path));
    }

    private static function sqlite(string $path): string
    {
        return QueueInternals::buildDsn('sqlite', ['path' => $path]);
    }

    /** @return BootConfig */
    public function bootConfig(): array
    {
        return $this->bootConfig;
    }

    public function databases(): ConnectionResolverInterface
    {
        return $this->app->make('db');
    }
}
