<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\ConfigurationUrlParser;

/**
 * Helpers for translating a connection in config/database.php to a DSN, the URL by which the extension connects.
 *
 * @internal
 */
final class Dsn
{
    /** Builds "scheme://user:password@address,address/path?parameters". Only the login comes from $config. */
    public static function url(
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

    public static function address(string $host, mixed $port): string
    {
        $host = filter_var($host, FILTER_VALIDATE_IP, FILTER_FLAG_IPV6) ? "[$host]" : $host;

        return $port && !preg_match('/:\d+$/', $host) ? "$host:$port" : $host;
    }

    /** Returns the $parameters for url() that turn on TLS. */
    public static function tls(mixed $verify, ?string $ca, ?string $cert, ?string $key): array
    {
        return ['tls' => 'true'] + ($verify ? ['ca' => $ca] : ['verify' => 'false']) + ['cert' => $cert, 'key' => $key];
    }

    /** Replaces a connection's `url` by the separate settings that it contains. */
    public static function expandUrl(#[\SensitiveParameter] array|string $config): array
    {
        try {
            return (new ConfigurationUrlParser())->parseConfiguration($config);
        } catch (\InvalidArgumentException $e) {
            throw new \InvalidArgumentException($e->getMessage()); // The original's stack trace has the URL.
        }
    }

    public static function unknownConnection(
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
