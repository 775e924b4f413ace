<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Configuration;

use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Queue\Connectors\ConnectorInterface;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Queue;
use OpenTelemetry\API\Globals;

/**
 * Creates the driver from config/jobqueue.php, or from a connection in config/queue.php with the same keys.
 *
 * @internal
 * @phpstan-import-type ConnectionConfig from Settings
 */
final class Connector implements ConnectorInterface
{
    /** The largest payload that the library supports. */
    public const MAX_PAYLOAD_BYTES = 64 << 20;

    public function __construct(private readonly Store $store) {}

    /** @param ConnectionConfig $config */
    public function connect(#[\SensitiveParameter] array $config, mixed ...$arguments): QueueContract
    {
        Settings::checkConnection($config);
        if (!extension_loaded('jobqueue')) {
            return app(Fallback::class)->connect($config);
        }
        if (!empty($config['tracing']) && !class_exists(Globals::class)) {
            throw new \InvalidArgumentException('queue connection: tracing needs the package open-telemetry/sdk');
        }
        $dsn = $this->store->dsn($config);
        $database = $this->store->databaseOf($config);
        $native = new \JobQueue\Queue($dsn, $this->nativeOptions($dsn, $config));
        if ($database !== null && $this->usesDatabaseServer($dsn, $config)) {
            $this->store->retain($database, $native);
        }

        // $database names the application's connection that the jobs belong to, if any. With SQLite, they are not in
        // that database itself, but in memory (in tests) or in a file next to it.
        return new Queue(
            $native,
            $config,
            $database,
            emulatesDatabase: $database !== null && $dsn === 'memory:',
            hasSeparateFile: $database !== null && str_starts_with($dsn, 'sqlite:'),
        );
    }

    /**
     * Opens another connection to the store, which closes with the object and has no deletion listener.
     *
     * @param ConnectionConfig $config
     */
    public function openTemporary(#[\SensitiveParameter] array $config): \JobQueue\Queue
    {
        $dsn = $this->store->dsn($config);

        return new \JobQueue\Queue($dsn, $this->nativeOptions($dsn, $config, isTemporary: true));
    }

    /** @param ConnectionConfig $config */
    public static function setsKeepDead(#[\SensitiveParameter] array $config): bool
    {
        return isset($config['keep_dead']) ||
            isset($config['options']['keep_dead']) ||
            isset($config['options']['keepDead']) ||
            preg_match('/[?&]keep_dead=/', $config['dsn'] ?? '');
    }

    /** @param ConnectionConfig $config */
    private function usesDatabaseServer(#[\SensitiveParameter] string $dsn, #[\SensitiveParameter] array $config): bool
    {
        return $this->store->databaseOf($config) !== null && Str::startsWith($dsn, ['postgresql:', 'mysql:']);
    }

    /**
     * The defaults imitate Laravel's own drivers, which limit neither crashes nor payload size, keep no database
     * connection between requests, and wait 60 seconds for SQLite's write lock, as PDO does.
     *
     * @param ConnectionConfig $config
     * @return array<string, mixed>
     */
    private function nativeOptions(
        #[\SensitiveParameter] string $dsn,
        #[\SensitiveParameter] array $config,
        bool $isTemporary = false,
    ): array {
        /** @var array<string, mixed> $options */
        $options = Arr::whereNotNull($config['options'] ?? []);
        // JOBQUEUE_SCHEMA stays set when a test or JOBQUEUE_STORE selects a store that has no schemas.
        if (str_starts_with($dsn, 'sqlite:') || preg_match(Store::REDIS_LOCATION, $dsn)) {
            unset($options['schema']);
        }
        $queue = $config['queue'] ?? null;
        $defaults = ['max_crashes' => 0, 'max_payload' => self::MAX_PAYLOAD_BYTES];
        $defaults += Arr::whereNotNull(Arr::only($config, ['history_size', 'keep_dead', 'keep_done', 'job_log']));
        if (str_starts_with($dsn, 'sqlite:')) {
            $defaults['read_timeout'] = 60;
        }
        if ($isTemporary || $this->usesDatabaseServer($dsn, $config)) {
            $defaults['persistent'] = false;
        }
        if (is_string($queue) && $queue !== '') {
            $defaults['queue'] = explode(',', $queue)[0]; // Workers accept a list here.
        }

        // `options` may spell a name as max_crashes or maxCrashes, and neither is overridden.
        foreach ($defaults as $name => $value) {
            if (!isset($options[$name]) && !preg_match("/[?&]$name=/", $dsn)) {
                $options[Str::camel($name)] ??= $value;
            }
        }

        return $options;
    }
}
