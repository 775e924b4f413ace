<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Configuration;

use Illuminate\Foundation\Application;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use JobQueue\Internal\QueueInternals;

/**
 * Translates a Redis connection in config/database.php to a DSN such as redis://:password@host:6379/0?prefix=jobqueue.
 * The connection may be a server, a socket, Sentinel or a cluster, in the notation of PhpRedis or Predis.
 *
 * @internal
 * @phpstan-type Context array{stream?: array<mixed>, ssl?: array<mixed>, ...}
 * @phpstan-type RedisSettings array{
 *     host?: ?string,
 *     port?: int|string|null,
 *     database?: int|string|null,
 *     username?: ?scalar,
 *     password?: ?scalar,
 *     prefix?: ?string,
 *     scheme?: ?string,
 *     driver?: ?string,
 *     service?: ?string,
 *     parameters?: array{scheme?: string, ...},
 *     ssl?: ?array<mixed>,
 *     context?: ?Context,
 *     ...
 * }
 * @phpstan-type Entry array{options?: array<mixed>, ...}
 * @phpstan-type Section array{options?: Entry, clusters?: array<Entry>, ...<Entry>}
 */
final class RedisDsn
{
    /** Options of PHP's TLS streams without which the connection is at least as strict. */
    private const IGNORED_TLS = ['verify_peer_name', 'allow_self_signed', 'SNI_enabled', 'disable_compression'];

    /** @param Section $all the section `redis` of config/database.php */
    public static function of(string $name, #[\SensitiveParameter] array $all): string
    {
        $isCluster = !isset($all[$name]);
        $entry = $all[$name] ?? ($all['clusters'][$name] ?? null);
        if ($entry === null) {
            $known = Arr::except($all + ($all['clusters'] ?? []), ['client', 'options', 'clusters']);

            throw Store::unknownConnection("redis:$name", array_keys($known));
        }
        $nodes = self::nodes($entry);
        // The order in which Laravel's connectors merge the settings.
        /** @var array{parameters?: array<array<mixed>>, ...} $options */
        $options = array_merge(
            $all['options'] ?? [],
            $isCluster ? $all['clusters']['options'] ?? [] : [],
            $entry['options'] ?? [],
        );
        $options['parameters'] = $options['parameters'][$name] ?? ($options['parameters'] ?? []);
        $isSentinel = ($options['replication'] ?? null) === 'sentinel';
        $config = self::mergeSettings($nodes[0], $options, $isSentinel) + Arr::only($all, 'client');

        return self::url($config, $nodes, $isSentinel, $isCluster);
    }

    /**
     * Returns the settings of each server of a Redis connection.
     *
     * @param array<mixed> $entry
     * @return list<RedisSettings>
     */
    private static function nodes(#[\SensitiveParameter] mixed $entry): array
    {
        $nodes = [];
        // The entry is one node or a list. With array_map(), a stack trace would show their passwords as its arguments.
        /** @var array<mixed>|string $node */
        foreach (isset($entry[0]) ? Arr::except($entry, 'options') : [$entry] as $node) {
            $nodes[] = Store::expandUrl($node);
        }

        /** @var list<RedisSettings> */
        return $nodes;
    }

    /**
     * Merges a connection's options with its first node, which supplies the login and database for all nodes.
     *
     * @param RedisSettings $firstNode
     * @param array{parameters: array<mixed>, ...} $options
     * @return RedisSettings
     */
    private static function mergeSettings(
        #[\SensitiveParameter] array $firstNode,
        #[\SensitiveParameter] array $options,
        bool $isSentinel,
    ): array {
        // With Sentinel, the nodes are the sentinels, and their login is not that of the Redis server.
        $config = array_merge(
            $options['parameters'],
            Arr::whereNotNull(Arr::except($firstNode, $isSentinel ? ['username', 'password'] : [])),
            $options,
            Arr::only($firstNode, 'prefix'),
        );
        if (is_array($config['password'] ?? null)) {
            // PhpRedis accepts [user, password] and [password].
            [$config['username'], $config['password']] = array_pad(array_values($config['password']), -2, null);
        }

        /** @var RedisSettings */
        return $config;
    }

    /**
     * @param RedisSettings $config
     * @param list<RedisSettings> $nodes
     */
    private static function url(
        #[\SensitiveParameter] array $config,
        #[\SensitiveParameter] array $nodes,
        bool $isSentinel,
        bool $isCluster,
    ): string {
        $host = $config['host'] ?? '127.0.0.1';
        $database = $config['database'] ?? 0;
        $password = (string) ($config['password'] ?? ''); // env() turns "false" into false.
        $settings = [
            'user' => $password === '' ? '' : (string) ($config['username'] ?? ''), // Laravel then does not log in.
            'password' => $password,
            'prefix' => ($config['prefix'] ?? '') . 'jobqueue',
        ];
        if (($config['scheme'] ?? null) === 'unix' || preg_match('~^(unix://)?/~', $host)) {
            $settings += ['path' => $config['path'] ?? Str::after($host, '://'), 'db' => $database];

            return QueueInternals::buildDsn('redis+unix', $settings);
        }
        $nodes = $isSentinel || $isCluster ? $nodes : [$nodes[0]];
        $settings += self::tls($config, $host, $isCluster) + [
            'host' => implode(',', array_map(fn($node) => Str::after($node['host'] ?? $host, '://'), $nodes)),
            'port' => implode(',', array_map(fn($node) => $node['port'] ?? '', $nodes)),
        ];

        return match (true) {
            $isSentinel => QueueInternals::buildDsn(
                'redis-sentinel',
                $settings + [
                    'path' => ($config['service'] ?? 'mymaster') . "/$database",
                    'sentinel_user' => $nodes[0]['username'] ?? null,
                    'sentinel_password' => $nodes[0]['password'] ?? null,
                ],
            ),
            $isCluster => QueueInternals::buildDsn('redis-cluster', $settings),
            default => QueueInternals::buildDsn('redis', $settings + ['path' => $database]),
        };
    }

    /**
     * @param RedisSettings $config
     * @return array<string, mixed>
     */
    private static function tls(#[\SensitiveParameter] array $config, string $host, bool $isCluster): array
    {
        // Each client ignores the other's options. Those of PhpRedis turn TLS on, unless the host has a scheme.
        $isPredis = ($config['client'] ?? null) === 'predis';
        $ssl = $isPredis ? $config['ssl'] ?? null : self::streamOptions($config['context'] ?? null, $isCluster);
        $schemes = array_filter([$config['scheme'] ?? '', $config['driver'] ?? '', strstr($host, '://', true)]);
        if (isset($config['replication'])) {
            $schemes[] = $config['parameters']['scheme'] ?? ''; // of the master, whereas the nodes are sentinels
        }
        $isImplied = !$isPredis && is_array($ssl) && ($isCluster || !$schemes);
        if (!$isImplied && !preg_grep('/^(tls|ssl|rediss)/i', $schemes)) {
            return [];
        }

        $verify = $ssl['verify_peer'] ?? true;
        $ssl = array_filter(Arr::except($ssl ?? [], self::IGNORED_TLS));
        $ca = $ssl['cafile'] ?? ($ssl['capath'] ?? (string) ini_get('openssl.cafile'));
        $settings = ['tls' => true] + ($verify ? ['ca' => $ca] : ['verify' => false]);
        if (!$verify || ($ssl['peer_name'] ?? null) === Str::after($host, '://')) {
            unset($ssl['peer_name']);
        }
        foreach (Arr::dot(Arr::except($ssl, ['verify_peer', 'cafile', 'capath', 'stream', 'ssl'])) as $name => $value) {
            $settings["ssl[$name]"] = $value;
        }

        return $settings;
    }

    /**
     * @param Context|null $context
     * @return array<mixed>|null
     */
    private static function streamOptions(#[\SensitiveParameter] ?array $context, bool $isCluster): ?array
    {
        // @phpstan-ignore greaterOrEqual.alwaysFalse, booleanAnd.alwaysFalse (PHPStan sees only Laravel 12)
        if ($context && (int) Application::VERSION >= 13) {
            return $context['stream'] ?? ($context['ssl'] ?? Arr::except($context, 'auth'));
        }

        return $isCluster ? $context : $context['stream'] ?? null;
    }
}
