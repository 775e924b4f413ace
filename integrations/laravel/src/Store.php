<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Database\Connection;
use Illuminate\Support\Arr;
use Illuminate\Support\ConfigurationUrlParser;
use JobQueue\Internal\QueueInternals;

/**
 * Builds the DSN (connection string) of the store, the database or Redis server that holds the jobs.
 *
 * A queue connection has either the setting `dsn`, or a `store` such as "redis:cache" that names a connection in
 * config/database.php. Most of this class translates the settings of such a connection, including login and TLS.
 *
 * @internal
 */
final class Store
{
    private const ALLOWED_STORES =
        'database, database:NAME, redis, redis:NAME or sqlite ' . '(a connection string belongs in "dsn")';

    /** Appended to the name of an SQLite database to name its store. The skeleton's .gitignore covers the result. */
    private const FILE_SUFFIX = '-jobqueue';

    /** The settings of a database connection that select the data it sees. */
    private const LOCATION_KEYS = [
        'url',
        'host',
        'port',
        'unix_socket',
        'write',
        'username',
        'database',
        'search_path',
        'schema',
        'prefix',
    ];

    /**
     * config/database.php before the service providers boot. Tenancy packages change it later, and the store must not
     * follow them.
     */
    private readonly array $bootConfig;

    public function __construct(private readonly Application $app)
    {
        $this->bootConfig = $app['config']['database'] + ['default' => '', 'connections' => [], 'redis' => []];
    }

    /**
     * Returns a value that differs between the tenants of a multi-tenant application, for the keys of unique jobs.
     * Tenancy packages have no common interface, so it consists of what they change: the cache prefix and the database
     * connections.
     */
    public function tenant(): array
    {
        $changed = $this->changedLocations();
        // DB::connectUsing() and setTablePrefix() bypass the configuration.
        $name = $this->app['db']->getDefaultConnection();
        $default = $this->app['db']->connection($name);
        $switchedDefault = $name === $this->bootConfig['default'] ? null : [$name, $default->getDatabaseName()];

        return [config('cache.prefix'), $changed, $switchedDefault, $default->getTablePrefix()];
    }

    /** The LOCATION_KEYS of each database connection in which they have changed since the boot, sorted by name. */
    private function changedLocations(): array
    {
        $locationOf = static fn(?array $config) => Arr::only($config ?? [], self::LOCATION_KEYS);
        $changed = array_filter(
            array_map($locationOf, config('database.connections')),
            fn(array $location, $name) => $location !== $locationOf($this->bootConfig['connections'][$name] ?? null),
            ARRAY_FILTER_USE_BOTH,
        );
        ksort($changed);

        return $changed;
    }

    /** The name of the database connection that a queue connection takes its store from, if any. */
    public function databaseOf(#[\SensitiveParameter] array $config): ?string
    {
        $store = $config['store'] ?? 'database';
        if (empty($config['dsn']) && is_string($store) && preg_match('/^database(?::(.+))?$/', $store, $match)) {
            return $match[1] ?? $this->bootConfig['default'];
        }

        return null;
    }

    /** Returns the store's DSN for the settings of a queue connection. */
    public function dsn(#[\SensitiveParameter] array $config): string
    {
        if (!empty($config['dsn'])) {
            // A relative path becomes absolute, because the web server and the worker have different directories.
            return preg_replace_callback(
                '~^sqlite:(?![/:])~',
                fn() => self::sqlite($this->app->basePath() . '/'),
                $config['dsn'],
            );
        }

        $database = $this->databaseOf($config);
        if ($database !== null) {
            return self::storeDsnFor($this->dsnOfConnection($database));
        }
        $store = $config['store'] ?? null;
        if ($store === 'sqlite') {
            return self::sqlite($this->app->databasePath('jobqueue.sqlite'));
        }
        if (is_string($store) && preg_match('~^redis(?::([^/]+))?$~', $store, $match)) {
            return $this->redis($match[1] ?? 'default');
        }

        throw Settings::invalid('store', $store, self::ALLOWED_STORES);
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
     * @return array<array<string, mixed>> their settings, by name
     */
    public function queueConnectionsOf(Connection $db): array
    {
        // A missing extension or an invalid store is reported when the queue is used.
        return array_filter(
            $this->app['config']['queue.connections'],
            fn(#[\SensitiveParameter] $config) => ($config['driver'] ?? null) === 'jobqueue' &&
                rescue(fn() => $this->storeBelongsTo($db, $config), report: false),
        );
    }

    /** Whether the store of a queue connection has the same database, schema and table prefix as $db has now. */
    private function storeBelongsTo(Connection $db, #[\SensitiveParameter] array $queueConfig): bool
    {
        $name = $this->databaseOf($queueConfig);
        $settingsAtBoot = self::expandUrl($this->bootConfig['connections'][$name ?? $this->bootConfig['default']]);
        // This does not connect. The object only serves to compare the two DSNs.
        $store = new \JobQueue\Queue($name === null ? $this->dsn($queueConfig) : $this->dsnOfConnection($name));

        return self::schemaAndPrefix($settingsAtBoot) === self::schemaAndPrefix($db->getConfig()) &&
            QueueInternals::usesDatabase($store, $this->databaseDsn($db->getConfig()));
    }

    private static function schemaAndPrefix(#[\SensitiveParameter] array $settings): array
    {
        return [$settings['search_path'] ?? ($settings['schema'] ?? 'public'), $settings['prefix'] ?? ''];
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
            $connections[$name] ?? throw self::unknownConnection('database', $name, $connections),
        );

        return $this->databaseDsn($config) ??
            throw Settings::invalid(
                "the driver of the store's connection [$name]",
                $config['driver'] ?? null,
                'sqlite, pgsql, mysql or mariadb',
            );
    }

    /** Converts the settings of a database connection to a DSN, or to null if its driver cannot hold a store. */
    public function databaseDsn(#[\SensitiveParameter] array $config): ?string
    {
        $config = self::expandUrl($config);
        // With separate read and write servers, the first write server is used.
        $write = $config['write'] ?? [];
        $config = array_merge($config, $write[0] ?? $write);
        $host = (string) Arr::first((array) ($config['host'] ?? null));

        return match ($config['driver'] ?? null) {
            'sqlite' => $this->sqliteDatabase($config['database']),
            'pgsql' => self::postgresql($config, $host),
            'mysql', 'mariadb' => self::mysql($config, $host),
            default => null,
        };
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
        return 'sqlite:' . strtr($path, ['%' => '%25', '?' => '%3F', '#' => '%23']);
    }

    private static function postgresql(#[\SensitiveParameter] array $config, string $host): string
    {
        $port = $config['connect_via_port'] ?? ($config['port'] ?? null);
        $isSocket = $host === '' || $host[0] === '/';
        $addresses = $isSocket ? [] : array_map(fn($one) => self::address($one, $port), explode(',', $host));
        $parameters =
            Arr::only($config, ['sslmode', 'sslcert', 'sslkey', 'sslrootcert']) +
            ($isSocket ? ['host' => $host, 'port' => $port] : []);

        return self::url(
            'postgresql',
            $config,
            $addresses,
            [$config['connect_via_database'] ?? $config['database']],
            $parameters,
        );
    }

    private static function mysql(#[\SensitiveParameter] array $config, string $host): string
    {
        // For PDO, "localhost" means the default socket.
        $socket = $config['unix_socket'] ?? '';
        if (!$socket && $host === 'localhost') {
            $socket = ini_get('pdo_mysql.default_socket');
        }

        return self::url(
            'mysql',
            $config,
            $socket ? [] : [self::address($host, $config['port'] ?? null)],
            [$config['database']],
            ['socket' => $socket ?: null] + self::mysqlTls($config),
        );
    }

    /** Returns the DSN's parameters for TLS, if any of PDO's SSL options turns it on. */
    private static function mysqlTls(#[\SensitiveParameter] array $config): array
    {
        // The names of PDO's constants depend on the PHP version.
        $sslOption = static function (string $name) use ($config): mixed {
            $constant = Arr::first(
                ["Pdo\\Mysql::ATTR_SSL_$name", "PDO::MYSQL_ATTR_SSL_$name"],
                fn($constant) => defined($constant),
            );

            return $constant ? $config['options'][constant($constant)] ?? null : null;
        };
        $givenOptions = array_filter(array_map($sslOption, ['CA', 'CAPATH', 'CERT', 'KEY', 'CIPHER']));
        if ($givenOptions === []) {
            return [];
        }

        return self::tls(
            $sslOption('VERIFY_SERVER_CERT') ?? true,
            $sslOption('CA'),
            $sslOption('CERT'),
            $sslOption('KEY'),
        );
    }

    /** Returns the DSN for a Redis connection of config/database.php: a server, a socket, Sentinel or a cluster. */
    private function redis(string $name): string
    {
        $all = $this->bootConfig['redis'];
        $isCluster = !isset($all[$name]);
        $entry = $all[$name] ?? ($all['clusters'][$name] ?? null);
        if ($entry === null) {
            $known = Arr::except($all + ($all['clusters'] ?? []), ['client', 'options', 'clusters']);

            throw self::unknownConnection('redis', $name, $known);
        }
        $nodes = self::redisNodes($entry);
        // The order in which Laravel's connectors merge the settings.
        $options = array_merge(
            $all['options'] ?? [],
            $isCluster ? $all['clusters']['options'] ?? [] : [],
            $entry['options'] ?? [],
        );
        $isSentinel = ($options['replication'] ?? null) === 'sentinel';
        $config = self::redisSettings($nodes[0], $options, $isSentinel);

        return self::redisUrl($config, $nodes, $isSentinel, $isCluster);
    }

    /** Returns the settings of each server of a Redis connection. */
    private static function redisNodes(#[\SensitiveParameter] mixed $entry): array
    {
        $nodes = [];
        // The entry is one node or a list. With array_map(), a stack trace would show their passwords as its arguments.
        foreach (isset($entry[0]) ? Arr::except($entry, 'options') : [$entry] as $node) {
            $nodes[] = self::expandUrl($node);
        }

        return $nodes;
    }

    /** Merges a connection's options with its first node, which supplies the login and database for all nodes. */
    private static function redisSettings(
        #[\SensitiveParameter] array $firstNode,
        #[\SensitiveParameter] array $options,
        bool $isSentinel,
    ): array {
        // With Sentinel, the nodes are the sentinels, and their login is not that of the Redis server.
        $config = array_merge(
            $options['parameters'] ?? [],
            Arr::whereNotNull(Arr::except($firstNode, $isSentinel ? ['username', 'password'] : [])),
            $options,
            Arr::only($firstNode, 'prefix'),
        );
        if (is_array($config['password'] ?? null)) {
            // PhpRedis accepts [user, password] and [password].
            [$config['username'], $config['password']] = array_pad(array_values($config['password']), -2, null);
        }

        return $config;
    }

    private static function redisUrl(
        #[\SensitiveParameter] array $config,
        #[\SensitiveParameter] array $nodes,
        bool $isSentinel,
        bool $isCluster,
    ): string {
        $host = $config['host'] ?? '127.0.0.1';
        $parameters = ['prefix' => ($config['prefix'] ?? '') . 'jobqueue'];
        if (($config['scheme'] ?? null) === 'unix' || preg_match('~^(unix://)?/~', $host)) {
            $path = explode('/', ltrim($config['path'] ?? str_replace('unix://', '', $host), '/'));

            return self::url('redis+unix', $config, [], $path, $parameters + ['db' => $config['database'] ?? null]);
        }
        $parameters += self::redisTls($config, $host);
        $addresses = array_map(
            fn($node) => self::address(preg_replace('~^\w+://~', '', $node['host'] ?? $host), $node['port'] ?? null),
            $nodes,
        );

        return match (true) {
            $isSentinel => self::url(
                'redis-sentinel',
                $config,
                $addresses,
                [$config['service'] ?? 'mymaster', $config['database'] ?? 0],
                $parameters + [
                    'sentinel_user' => $nodes[0]['username'] ?? null,
                    'sentinel_password' => $nodes[0]['password'] ?? null,
                ],
            ),
            $isCluster => self::url('redis-cluster', $config, $addresses, [], $parameters),
            default => self::url('redis', $config, [$addresses[0]], [$config['database'] ?? 0], $parameters),
        };
    }

    /** Returns the DSN's parameters for TLS, if it is on. Predis and PhpRedis have several places for the settings. */
    private static function redisTls(#[\SensitiveParameter] array $config, string $host): array
    {
        $schemes = [$config['scheme'] ?? '', $config['driver'] ?? '', strstr($host, '://', before_needle: true)];
        if (!array_intersect($schemes, ['tls', 'ssl', 'rediss'])) {
            return [];
        }
        $context = $config['context'] ?? [];
        $ssl = $config['ssl'] ?? ($context['stream'] ?? ($context['ssl'] ?? $context));

        return self::tls(
            $ssl['verify_peer'] ?? true,
            $ssl['cafile'] ?? null,
            $ssl['local_cert'] ?? null,
            $ssl['local_pk'] ?? null,
        );
    }

    private static function tls(mixed $verify, ?string $ca, ?string $cert, ?string $key): array
    {
        return ['tls' => 'true'] + ($verify ? ['ca' => $ca] : ['verify' => 'false']) + ['cert' => $cert, 'key' => $key];
    }

    private static function address(string $host, mixed $port): string
    {
        $host = filter_var($host, FILTER_VALIDATE_IP, FILTER_FLAG_IPV6) ? "[$host]" : $host;

        return $port && !preg_match('/:\d+$/', $host) ? "$host:$port" : $host;
    }

    /** Builds "scheme://user:password@address,address/path?parameters". Only the login comes from $config. */
    private static function url(
        string $scheme,
        #[\SensitiveParameter] array $config,
        array $addresses,
        array $path,
        #[\SensitiveParameter] array $parameters,
    ): string {
        $encode = static fn($value) => rawurlencode((string) $value);
        $user = $encode($config['username'] ?? '');
        $password = $encode($config['password'] ?? '');
        $login = match (true) {
            $password !== '' => "$user:$password@",
            $user === '' => '',
            // Without the colon, the name in a Redis URL would be read as a password.
            str_starts_with($scheme, 'redis') => "$user:@",
            default => "$user@",
        };
        $query = http_build_query(
            array_filter($parameters, fn($value) => (string) $value !== ''),
            '',
            '&',
            PHP_QUERY_RFC3986,
        );

        return "$scheme://$login" .
            implode('/', [implode(',', $addresses), ...array_map($encode, $path)]) .
            ($query ? "?$query" : '');
    }

    /** Replaces a connection's `url` by the separate settings that it contains. */
    private static function expandUrl(#[\SensitiveParameter] array|string $config): array
    {
        try {
            return (new ConfigurationUrlParser())->parseConfiguration($config);
        } catch (\InvalidArgumentException $e) {
            throw new \InvalidArgumentException($e->getMessage()); // The original's stack trace has the URL.
        }
    }

    private static function unknownConnection(
        string $kind,
        string $name,
        #[\SensitiveParameter] array $connections,
    ): \InvalidArgumentException {
        return Settings::invalid(
            'store',
            "$kind:$name",
            'a connection in config/database.php: ' . implode(', ', array_keys($connections)),
        );
    }
}
