<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;

/**
 * Translates the parameters of a Doctrine connection into a DSN (connection string) of jobqueue, so that a transport
 * such as "jobqueue:doctrine://default" keeps its messages in the same database.
 *
 * @internal
 */
final class StoreDsn
{
    private const POSTGRES_PARAMETERS = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey', 'sslcrl', 'gssencmode'];

    /**
     * Maps Doctrine's MySQL settings to parameters of the DSN. A lowercase key is a connection parameter. An uppercase
     * key ends the name of a PDO constant in `driverOptions`, such as PDO::MYSQL_ATTR_SSL_CA. The constants are looked
     * up by name, because their values depend on the client library.
     */
    private const MYSQL_PARAMETERS = [
        'unix_socket' => 'socket',
        'ssl_ca' => 'ssl_ca',
        'ssl_cert' => 'ssl_cert',
        'ssl_key' => 'ssl_key',
        'SSL_CA' => 'ssl_ca',
        'SSL_CERT' => 'ssl_cert',
        'SSL_KEY' => 'ssl_key',
        'SSL_VERIFY_SERVER_CERT' => 'ssl_verify_cert',
    ];

    /** Returns the DSN without connecting, or null for an unsupported driver or an SQLite database in memory. */
    public static function of(Connection $db): ?string
    {
        $params = $db->getParams();
        /** @var array<string, mixed> $params */
        $params = ($params['primary'] ?? []) + $params;

        return match (self::text($params, 'driver')) {
            'pdo_sqlite', 'sqlite3' => self::sqlite(self::text($params, 'path')),
            'pdo_pgsql', 'pgsql' => self::postgresql($params),
            'pdo_mysql', 'mysqli' => self::mysql($params),
            default => null,
        };
    }

    private static function sqlite(string $path): ?string
    {
        return $path === '' || $path === ':memory:' ? null : 'sqlite:' . str_replace('%2F', '/', rawurlencode($path));
    }

    /** @param array<string, mixed> $params */
    private static function postgresql(#[\SensitiveParameter] array $params): string
    {
        $query = [];
        foreach (self::POSTGRES_PARAMETERS as $name) {
            $query[$name] = self::text($params, $name);
        }

        $host = self::text($params, 'host');
        $isSocket = str_starts_with($host, '/');
        if ($isSocket) {
            $query += ['host' => $host, 'port' => self::text($params, 'port')];
        }

        return self::url('postgresql', $isSocket ? '' : $host, $params, $query);
    }

    /** @param array<string, mixed> $params */
    private static function mysql(#[\SensitiveParameter] array $params): string
    {
        $driverOptions = (array) ($params['driverOptions'] ?? []);
        $query = [];
        foreach (self::MYSQL_PARAMETERS as $name => $nameInDsn) {
            $constant = (PHP_VERSION_ID < 80400 ? 'PDO::MYSQL_ATTR_' : 'Pdo\Mysql::ATTR_') . $name;
            $attribute = defined($constant) ? constant($constant) : null;
            $query[$nameInDsn] ??= is_int($attribute) ? $driverOptions[$attribute] ?? null : $params[$name] ?? null;
        }
        // PDO ignores the verification flag without TLS, whereas in a DSN the flag turns TLS on.
        if (!$query['ssl_ca'] && !$query['ssl_cert']) {
            unset($query['ssl_verify_cert']);
        }

        return self::url('mysql', $query['socket'] ? '' : self::text($params, 'host'), $params, $query);
    }

    /**
     * @param array<string, mixed> $params
     * @param array<string, mixed> $query empty strings and nulls are left out
     */
    private static function url(
        string $scheme,
        string $host,
        #[\SensitiveParameter] array $params,
        array $query,
    ): string {
        $login = rawurlencode(self::text($params, 'user'));
        $password = self::text($params, 'password');
        if ($password !== '') {
            $login .= ':' . rawurlencode($password);
        }
        if ($login !== '') {
            $login .= '@';
        }

        $isBareIpv6 = str_contains($host, ':') && $host[0] !== '[';
        $address = $isBareIpv6 ? "[$host]" : $host;
        $port = self::text($params, 'port');
        if ($host !== '' && $port !== '') {
            $address .= ":$port";
        }

        $url = "$scheme://$login$address/" . rawurlencode(self::text($params, 'dbname'));
        $query = array_filter($query, static fn(mixed $value) => $value !== '');
        $queryString = http_build_query($query, '', '&', PHP_QUERY_RFC3986);

        return $queryString === '' ? $url : "$url?$queryString";
    }

    /** @param array<string, mixed> $params */
    private static function text(#[\SensitiveParameter] array $params, string $name): string
    {
        return is_scalar($params[$name] ?? null) ? (string) $params[$name] : '';
    }
}
