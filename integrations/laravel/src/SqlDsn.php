<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Arr;

/**
 * Translates the settings of a PostgreSQL or MySQL connection in config/database.php, including login and TLS, to a DSN
 * such as postgresql://user:password@host:5432/shop?sslmode=require.
 *
 * @internal
 */
final class SqlDsn
{
    public static function postgresql(#[\SensitiveParameter] array $config, string $host): string
    {
        $port = $config['connect_via_port'] ?? ($config['port'] ?? null);
        $isSocket = $host === '' || $host[0] === '/';
        $addresses = $isSocket ? [] : array_map(fn($one) => Dsn::address($one, $port), explode(',', $host));
        $parameters =
            Arr::only($config, ['sslmode', 'sslcert', 'sslkey', 'sslrootcert']) +
            ($isSocket ? ['host' => $host, 'port' => $port] : []);

        return Dsn::url(
            'postgresql',
            $config,
            $addresses,
            [$config['connect_via_database'] ?? $config['database']],
            $parameters,
        );
    }

    public static function mysql(#[\SensitiveParameter] array $config, string $host): string
    {
        // For PDO, "localhost" means the default socket.
        $socket = $config['unix_socket'] ?? '';
        if (!$socket && $host === 'localhost') {
            $socket = ini_get('pdo_mysql.default_socket');
        }

        return Dsn::url(
            'mysql',
            $config,
            $socket ? [] : [Dsn::address($host, $config['port'] ?? null)],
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

        return Dsn::tls(
            $sslOption('VERIFY_SERVER_CERT') ?? true,
            $sslOption('CA'),
            $sslOption('CERT'),
            $sslOption('KEY'),
        );
    }
}
