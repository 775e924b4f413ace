<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Arr;

/**
 * Translates a Redis connection in config/database.php to a DSN such as redis://:password@host:6379/0?prefix=jobqueue.
 * The connection may be a server, a socket, Sentinel or a cluster, in the notation of PhpRedis or Predis.
 *
 * @internal
 */
final class RedisDsn
{
    /** @param array<string, mixed> $all the section `redis` of config/database.php */
    public static function of(string $name, #[\SensitiveParameter] array $all): string
    {
        $isCluster = !isset($all[$name]);
        $entry = $all[$name] ?? ($all['clusters'][$name] ?? null);
        if ($entry === null) {
            $known = Arr::except($all + ($all['clusters'] ?? []), ['client', 'options', 'clusters']);

            throw Dsn::unknownConnection('redis', $name, $known);
        }
        $nodes = self::nodes($entry);
        // The order in which Laravel's connectors merge the settings.
        $options = array_merge(
            $all['options'] ?? [],
            $isCluster ? $all['clusters']['options'] ?? [] : [],
            $entry['options'] ?? [],
        );
        $isSentinel = ($options['replication'] ?? null) === 'sentinel';
        $config = self::mergeSettings($nodes[0], $options, $isSentinel);

        return self::url($config, $nodes, $isSentinel, $isCluster);
    }

    /** Returns the settings of each server of a Redis connection. */
    private static function nodes(#[\SensitiveParameter] mixed $entry): array
    {
        $nodes = [];
        // The entry is one node or a list. With array_map(), a stack trace would show their passwords as its arguments.
        foreach (isset($entry[0]) ? Arr::except($entry, 'options') : [$entry] as $node) {
            $nodes[] = Dsn::expandUrl($node);
        }

        return $nodes;
    }

    /** Merges a connection's options with its first node, which supplies the login and database for all nodes. */
    private static function mergeSettings(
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

    private static function url(
        #[\SensitiveParameter] array $config,
        #[\SensitiveParameter] array $nodes,
        bool $isSentinel,
        bool $isCluster,
    ): string {
        $host = $config['host'] ?? '127.0.0.1';
        $parameters = ['prefix' => ($config['prefix'] ?? '') . 'jobqueue'];
        if (($config['scheme'] ?? null) === 'unix' || preg_match('~^(unix://)?/~', $host)) {
            $path = explode('/', ltrim($config['path'] ?? str_replace('unix://', '', $host), '/'));

            return Dsn::url('redis+unix', $config, [], $path, $parameters + ['db' => $config['database'] ?? null]);
        }
        $parameters += self::tls($config, $host);
        $addresses = array_map(
            fn($node) => Dsn::address(preg_replace('~^\w+://~', '', $node['host'] ?? $host), $node['port'] ?? null),
            $nodes,
        );

        return match (true) {
            $isSentinel => Dsn::url(
                'redis-sentinel',
                $config,
                $addresses,
                [$config['service'] ?? 'mymaster', $config['database'] ?? 0],
                $parameters + [
                    'sentinel_user' => $nodes[0]['username'] ?? null,
                    'sentinel_password' => $nodes[0]['password'] ?? null,
                ],
            ),
            $isCluster => Dsn::url('redis-cluster', $config, $addresses, [], $parameters),
            default => Dsn::url('redis', $config, [$addresses[0]], [$config['database'] ?? 0], $parameters),
        };
    }

    /** Returns the DSN's parameters for TLS, if it is on. Predis and PhpRedis have several places for the settings. */
    private static function tls(#[\SensitiveParameter] array $config, string $host): array
    {
        $schemes = [$config['scheme'] ?? '', $config['driver'] ?? '', strstr($host, '://', before_needle: true)];
        if (!array_intersect($schemes, ['tls', 'ssl', 'rediss'])) {
            return [];
        }
        $context = $config['context'] ?? [];
        $ssl = $config['ssl'] ?? ($context['stream'] ?? ($context['ssl'] ?? $context));

        return Dsn::tls(
            $ssl['verify_peer'] ?? true,
            $ssl['cafile'] ?? null,
            $ssl['local_cert'] ?? null,
            $ssl['local_pk'] ?? null,
        );
    }
}
