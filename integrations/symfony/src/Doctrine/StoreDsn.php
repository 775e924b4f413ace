<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;

/**
 * Translates the parameters of a Doctrine connection into the DSN of a store.
 *
 * @internal
 */
final class StoreDsn
{
    private const POSTGRES_PARAMETERS = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey', 'sslcrl', 'gssencmode'];

    /** The names of PDO's constants, whose values depend on the client library, and mysqli's parameters. */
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

    /** Does not connect. Returns null if no store can use the database. */
    public static function of(Connection $db): ?string
    {
        $params = $db->getParams();
        /** @var array<string, mixed> $params */
        $params = ($params['primary'] ?? []) + $params;
        $text = static fn(string $name) => is_scalar($params[$name] ?? null) ? (string) $params[$name] : '';
        [$host, $query] = [$text('host'), []];
        switch ($text('driver')) {
            case 'pdo_sqlite':
            case 'sqlite3':
                return in_array($text('path'), ['', ':memory:'], true)
                    ? null
                    : 'sqlite:' . str_replace('%2F', '/', rawurlencode($text('path')));
            case 'pdo_pgsql':
            case 'pgsql':
                $scheme = 'postgresql';
                $query = array_combine(self::POSTGRES_PARAMETERS, array_map($text, self::POSTGRES_PARAMETERS));
                if (str_starts_with($host, '/')) {
                    [$query['host'], $query['port'], $host] = [$host, $text('port'), ''];
                }
                break;
            case 'pdo_mysql':
            case 'mysqli':
                $scheme = 'mysql';
                $driverOptions = (array) ($params['driverOptions'] ?? []);
                foreach (self::MYSQL_PARAMETERS as $name => $own) {
                    $constant = (PHP_VERSION_ID < 80400 ? 'PDO::MYSQL_ATTR_' : 'Pdo\Mysql::ATTR_') . $name;
                    $key = defined($constant) ? constant($constant) : null;
                    $query[$own] ??= is_int($key) ? $driverOptions[$key] ?? null : $params[$name] ?? null;
                }
                // PDO ignores the verification flag without TLS, whereas in a DSN the flag turns TLS on.
                if (!$query['ssl_ca'] && !$query['ssl_cert']) {
                    unset($query['ssl_verify_cert']);
                }
                $host = $query['socket'] ? '' : $host;
                break;
            default:
                return null;
        }
        $user = rawurlencode($text('user')) . ($text('password') === '' ? '' : ':' . rawurlencode($text('password')));
        $host = str_contains($host, ':') && $host[0] !== '[' ? "[$host]" : $host;
        $port = $host === '' || $text('port') === '' ? '' : ":{$text('port')}";
        $query = http_build_query(
            array_filter($query, static fn(mixed $value) => $value !== ''),
            '',
            '&',
            PHP_QUERY_RFC3986,
        );

        return "$scheme://" .
            ($user === '' ? '' : "$user@") .
            "$host$port/" .
            rawurlencode($text('dbname')) .
            ($query === '' ? '' : "?$query");
    }
}
