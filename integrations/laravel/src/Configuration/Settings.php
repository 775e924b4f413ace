<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Configuration;

use Illuminate\Contracts\Foundation\Application;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use JobQueue\QueueException;
use JobQueue\Secret;

/**
 * Reads and checks config/jobqueue.php. The file's comments and doc/frameworks/laravel.md describe the keys. This class
 * mainly checks types. The extension checks the ranges of the values that it receives.
 *
 * @internal
 * @phpstan-type ConnectionConfig array{
 *     driver?: ?string,
 *     store?: ?string,
 *     dsn?: ?string,
 *     queue?: ?string,
 *     connection?: ?string,
 *     table?: ?string,
 *     retry_after?: numeric|null,
 *     options?: array{schema?: ?string, ...<string, mixed>}|null,
 *     limits?: array<array<string, mixed>>|null,
 *     ...<string, mixed>
 * }
 * @phpstan-type PoolConfig array{connection: string, queues?: list<string>, ...<string, scalar|list<scalar>>}
 */
final class Settings
{
    /** The name of the queue connection that the file defines. */
    public const CONNECTION = 'jobqueue';

    /** The suffix under which a connection in `replaces` remains available. */
    public const OLD = '-old';

    /** Laravel's queue drivers whose server can be a store. */
    public const DRIVERS_WITH_STORE = ['database', 'redis'];

    /** Like the tables below, this maps each key to a type that checkKeys() knows. */
    private const CONNECTION_KEYS = [
        'driver' => 'a string',
        'store' => 'a string',
        'dsn' => 'a string',
        'queue' => 'a string',
        'retry_after' => 'a number',
        'after_commit' => 'a boolean',
        'tracing' => 'a boolean',
        'options' => 'an array',
        'limits' => 'an array',
        'history_size' => 'a size',
        'keep_done' => 'a number',
        'keep_dead' => 'a number',
        'job_log' => 'a boolean',
        'long_wait' => 'a number',
    ];

    /** The other top-level keys of the file. */
    private const APPLICATION_KEYS = [
        'replaces' => 'an array',
        'pools' => 'an array',
        'environments' => 'an array',
        'dashboard' => 'an array',
        'job_log_channels' => 'an array',
        'secret_keys' => 'a string',
    ];

    private const DASHBOARD_KEYS = [
        'path' => 'a string',
        'domain' => 'a string',
        'middleware' => 'an array',
        'hide_payloads' => 'a boolean',
        'log_channel' => 'a string',
    ];
    private const LIMIT_KEYS = [
        'queue' => 'a string',
        'group' => 'a string',
        'name' => 'a string',
        'tag' => 'a string',
        'arg' => 'a string',
        'concurrency' => 'a number',
        'rate' => 'a number',
        'quota' => 'a number',
        'per' => 'a number',
        'weight' => 'a number',
        'ordered' => 'a boolean',
    ];

    /** The keys of a pool besides those of PoolOption. Except for `queues`, jobqueue:work has them from queue:work. */
    private const INHERITED_POOL_KEYS = [
        'connection' => 'a string',
        'queues' => 'an array',
        'tries' => 'a number',
        'timeout' => 'a number',
        'backoff' => 'a number or a list',
        'memory' => 'a size or a percentage',
        'max_jobs' => 'a number',
        'max_time' => 'a number',
        'sleep' => 'a number',
        'rest' => 'a number',
        'force' => 'a boolean',
    ];

    public function __construct(private readonly Application $app) {}

    /** @return array<string, ConnectionConfig> Laravel's queue connections, by name */
    public static function connections(Application $app): array
    {
        /** @var array<string, ConnectionConfig> */
        return $app->make('config')->get('queue.connections');
    }

    /** @return ConnectionConfig empty if there is no such connection */
    public static function connection(Application $app, string $name): array
    {
        /** @var ConnectionConfig */
        return $app->make('config')->get("queue.connections.$name") ?? [];
    }

    public static function defaultConnection(Application $app): string
    {
        /** @var string */
        return $app->make('config')->get('queue.default') ?? '';
    }

    /**
     * Adds the file's connection to those of config/queue.php. Each connection in `replaces` is switched to jobqueue,
     * and its original is kept as NAME-old. This may run again on a cached configuration, and never throws.
     */
    public function registerConnection(): void
    {
        $config = $this->app->make('config');
        $file = $config->get('jobqueue');
        if (!is_array($file)) {
            return;
        }
        $fromFile = ['driver' => 'jobqueue'] + array_diff_key($file, self::APPLICATION_KEYS);
        foreach (['store', 'dsn'] as $key) {
            if (is_string($fromFile[$key] ?? null)) {
                $fromFile[$key] = Str::trim($fromFile[$key]); // A secret from a file often ends in a newline.
            }
        }
        $existing = self::connections($this->app);
        $replaced = self::replacedAmong($existing, $file['replaces'] ?? null);
        if (blank($fromFile['store'] ?? null)) {
            $default = self::defaultConnection($this->app);
            $fromFile['store'] = self::storeOf($existing, $replaced ? self::mainAmong($replaced, $default) : $default);
        }
        $ownConnection = $fromFile + self::foreignSettings($existing[self::CONNECTION] ?? []);

        $connections = [self::CONNECTION => $ownConnection] + $existing;
        foreach ($replaced as $name) {
            // In a cached configuration, NAME is already switched and NAME-old has the original.
            $connections[$name . self::OLD] ??= $connections[$name];
            $connections[$name] = self::settingsToKeep($connections[$name]) + $fromFile;
            // Applications read this value too, for example to derive a timeout from it.
            $retryAfter = $connections[$name . self::OLD]['retry_after'] ?? null;
            if (is_numeric($retryAfter) && $retryAfter >= 1) {
                $connections[$name]['retry_after'] ??= $retryAfter;
            }
        }
        $config->set('queue.connections', $connections);
    }

    /**
     * Where the replaced connection kept its jobs in this environment, as a value of `store`. If none is replaced, the
     * default connection counts, so that the waiting jobs are still found after going back.
     *
     * @param array<string, ConnectionConfig> $connections
     */
    private static function storeOf(#[\SensitiveParameter] array $connections, string $name): string
    {
        $original = $connections[$name . self::OLD] ?? ($connections[$name] ?? []);
        $driver = $original['driver'] ?? null;
        if (!in_array($driver, self::DRIVERS_WITH_STORE, true)) {
            return 'database';
        }

        return empty($original['connection']) ? $driver : "$driver:{$original['connection']}";
    }

    /**
     * @param array<mixed> $connection
     * @return array<mixed>
     */
    private static function settingsToKeep(#[\SensitiveParameter] array $connection): array
    {
        return array_filter(Arr::only($connection, ['queue', 'after_commit'])) + self::foreignSettings($connection);
    }

    /** @return list<string> the existing connections that `replaces` names */
    public function replaced(): array
    {
        return self::replacedAmong(self::connections($this->app), $this->app->make('config')->get('jobqueue.replaces'));
    }

    /**
     * @param array<string, ConnectionConfig> $connections
     * @return list<string>
     */
    private static function replacedAmong(#[\SensitiveParameter] array $connections, mixed $replaces): array
    {
        $isOther = static fn($name) => is_string($name) && $name !== self::CONNECTION && isset($connections[$name]);

        /** @var list<string> */
        return array_values(array_filter((array) $replaces, $isOther));
    }

    /** The name under which the application uses the file's store, and which its workers' events should have. */
    public function mainConnection(): string
    {
        return self::mainAmong($this->replaced(), self::defaultConnection($this->app));
    }

    /** @param list<string> $replaced */
    private static function mainAmong(array $replaced, string $default): string
    {
        $names = [...$replaced, self::CONNECTION];

        return in_array($default, $names, true) ? $default : $names[0];
    }

    /**
     * Checks the whole file, including the pools of other environments, so that a mistake shows before it is deployed.
     */
    public function check(): void
    {
        /** @var array{job_log_channels?: ?array<mixed>, replaces?: ?array<mixed>, environments?: ?array<mixed>, ...} */
        $file = $this->app->make('config')->get('jobqueue') ?? [];
        self::checkTopLevelKeys($file);
        $this->dashboard(); // Throws if that section is invalid.
        if (!empty($file['secret_keys'])) {
            self::checkSecretKeys();
        }
        foreach ($file['job_log_channels'] ?? [] as $name) {
            if (!is_string($name) || !$this->app->make('config')->has("logging.channels.$name")) {
                throw self::invalid('jobqueue.job_log_channels', $name, 'a list of channels in config/logging.php');
            }
        }
        foreach ($file['replaces'] ?? [] as $name) {
            if (!in_array($name, $this->replaced(), true)) {
                throw self::invalid('jobqueue.replaces', $name, 'a list of other connections in config/queue.php');
            }
        }

        self::checkPools('jobqueue.pools', $file['pools'] ?? []);
        foreach ($file['environments'] ?? [] as $environment => $pools) {
            self::checkPools("jobqueue.environments.$environment", $pools);
        }
    }

    /** @param array<mixed> $file */
    private static function checkTopLevelKeys(#[\SensitiveParameter] array $file): void
    {
        // Other packages' settings are ignored. A key such as `tries` is not one of those: it belongs in a pool.
        $ignored = array_diff_key(self::foreignSettings($file), self::poolKeys());
        $allowed = array_diff_key(self::CONNECTION_KEYS, ['driver' => true]) + self::APPLICATION_KEYS;
        self::checkKeys('jobqueue', array_diff_key($file, $ignored), $allowed);
    }

    /** Tests the encryption keys by using them. A malformed key would otherwise fail every job that has a secret. */
    private static function checkSecretKeys(): void
    {
        try {
            Secret::of('');
        } catch (QueueException $e) {
            throw new \InvalidArgumentException("Invalid configuration: jobqueue.secret_keys: {$e->getMessage()}");
        }
    }

    private static function checkPools(string $path, #[\SensitiveParameter] mixed $pools): void
    {
        if (!is_array($pools)) {
            throw self::invalid($path, $pools, 'an array of pools');
        }
        foreach ($pools as $name => $pool) {
            if (!is_string($name)) {
                throw self::invalid("a key of $path", $name, 'the name of a pool');
            }
            if ($pool !== false) {
                self::checkKeys("$path.$name", $pool, self::poolKeys());
            }
        }
    }

    /** @return array<string, string> */
    private static function poolKeys(): array
    {
        $keys = self::INHERITED_POOL_KEYS;
        foreach (PoolOption::all() as $option) {
            if ($option->type !== null) {
                $keys[strtr($option->name, '-', '_')] = $option->type;
            }
        }

        return $keys;
    }

    /** @param ConnectionConfig $config */
    public static function checkConnection(#[\SensitiveParameter] array $config): void
    {
        self::checkKeys('jobqueue', array_diff_key($config, self::foreignSettings($config)), self::CONNECTION_KEYS);
        if (($config['retry_after'] ?? 1) < 1) {
            throw self::invalid('jobqueue.retry_after', $config['retry_after'], 'at least 1 second');
        }
        foreach ($config['limits'] ?? [] as $i => $limit) {
            self::checkKeys("jobqueue.limits.$i", $limit, self::LIMIT_KEYS);
            if (!isset($limit['queue'])) {
                throw self::invalid("jobqueue.limits.$i.queue", null, 'the name of a queue');
            }
        }
    }

    /** @return array{hide_payloads?: mixed, log_channel?: ?string, ...} */
    public function dashboard(): array
    {
        $dashboard = $this->app->make('config')->get('jobqueue.dashboard') ?? [];
        self::checkKeys('jobqueue.dashboard', $dashboard, self::DASHBOARD_KEYS);

        /** @var array{hide_payloads?: mixed, log_channel?: ?string, ...} */
        return $dashboard;
    }

    /** @return array<string, PoolConfig> the pools after the changes of the first matching environment */
    public function pools(): array
    {
        /** @var array<string, array<string, mixed>|false> $pools */
        $pools = $this->app->make('config')->get('jobqueue.pools') ?? [];
        /** @var array<array<string, array<string, mixed>|false>> $environments */
        $environments = $this->app->make('config')->get('jobqueue.environments') ?? [];
        $isCurrent = fn($changes, int|string $pattern) => Str::is((string) $pattern, $this->app->environment());
        foreach (Arr::first($environments, $isCurrent, []) as $name => $changes) {
            // False turns a pool off.
            $defaults = empty($pools[$name]) ? [] : $pools[$name];
            $pools[$name] = $changes === false ? false : $changes + $defaults;
        }

        $enabled = array_filter($pools, is_array(...));
        if ($enabled === []) {
            throw self::invalid(
                'jobqueue.pools',
                [],
                "at least one pool for the environment [{$this->app->environment()}] " .
                    '(jobqueue:install creates the file)',
            );
        }

        /** @var array<string, PoolConfig> */
        return array_map(fn($pool) => Arr::whereNotNull($pool) + ['connection' => $this->mainConnection()], $enabled);
    }

    /** Reads a number of megabytes, or a size such as "128M" or "1GB". Returns null for anything else. */
    public static function megabytes(string $size): ?int
    {
        if (!preg_match('/^(\d+(?:\.\d+)?) ?(?:([MG])i?B?)?$/i', trim($size), $match)) {
            return null;
        }

        return (int) ceil((float) $match[1] * (strtoupper($match[2] ?? '') === 'G' ? 1024 : 1));
    }

    public static function invalid(
        string $key,
        #[\SensitiveParameter] mixed $value,
        string $allowed,
    ): \InvalidArgumentException {
        $shown = json_encode($value, JSON_UNESCAPED_SLASHES | JSON_UNESCAPED_UNICODE | JSON_PARTIAL_OUTPUT_ON_ERROR);
        // The value may be a misplaced DSN or connection, so anything that could be a password is removed.
        $shown = preg_replace('~(://|"password":")(?:[^"\\\\]|\\\\.)*~', '$1…', (string) $shown);

        return new \InvalidArgumentException("Invalid configuration: $key must be $allowed, got $shown");
    }

    /**
     * Returns the settings of a connection that belong to other packages, such as `central` of stancl/tenancy, and so
     * are not checked. Likely mistakes do not count as foreign, because ignoring them could send jobs to the wrong
     * database: a key within one letter of ours, `dns` for `dsn`, and the `connection` of Laravel's own drivers.
     *
     * @param array<mixed> $config
     * @return array<mixed>
     */
    private static function foreignSettings(#[\SensitiveParameter] array $config): array
    {
        $ours = self::CONNECTION_KEYS + self::APPLICATION_KEYS + ['connection' => true, 'dns' => true];
        // This runs in every request, so only unknown keys are compared letter by letter.
        $foreign = array_diff_key($config, $ours);
        foreach (array_keys($foreign) as $key) {
            $name = strtolower((string) $key);
            foreach (array_keys($ours) as $our) {
                if (abs(strlen($name) - strlen($our)) <= 1 && levenshtein($name, $our) <= 1) {
                    unset($foreign[$key]);
                }
            }
        }

        return $foreign;
    }

    /** @param array<string, string> $types what each key accepts besides null. env() returns numbers as strings. */
    private static function checkKeys(string $path, #[\SensitiveParameter] mixed $values, array $types): void
    {
        if (!is_array($values)) {
            throw self::invalid($path, $values, 'an array');
        }
        foreach ($values as $key => $value) {
            $isValid = match ($types[$key] ?? null) {
                'a string' => is_string($value),
                'a number' => is_numeric($value) && $value >= 0,
                'a size' => is_scalar($value) && self::megabytes((string) $value) !== null,
                'a size or a percentage' => is_scalar($value) && self::megabytes(rtrim((string) $value, '%')) !== null,
                'a number or a list' => is_array($value) ||
                    (is_scalar($value) &&
                        collect(explode(',', (string) $value))->every(fn($part) => is_numeric($part))),
                'a boolean' => in_array($value, [true, false, 0, 1, '0', '1'], true),
                'a boolean or "auto"' => in_array($value, [true, false, 0, 1, '0', '1', 'auto'], true),
                'an array' => is_array($value),
                default => throw new \InvalidArgumentException(
                    "Invalid configuration: $path has the unknown key \"$key\" (allowed: " .
                        implode(', ', array_keys($types)) .
                        ')',
                ),
            };
            if (!$isValid && $value !== null) {
                throw self::invalid(
                    "$path.$key",
                    $value,
                    $types[$key] === 'a number' ? 'a number of at least 0' : $types[$key],
                );
            }
        }
    }
}
