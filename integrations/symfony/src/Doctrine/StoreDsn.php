<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Connection;
use JobQueue\Internal\QueueInternals;
use JobQueue\Shared\MysqlSettings;

/**
 * Derives the DSN of "jobqueue:doctrine://NAME" from the parameters of the Doctrine connection.
 *
 * @internal
 */
final class StoreDsn
{
    private const POSTGRES_PARAMETERS = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey', 'sslcrl', 'gssencmode'];

    /** Returns the DSN without connecting, or null for an unsupported driver or an SQLite database in memory. */
    public static function of(Connection $db): ?string
    {
        $params = $db->getParams();
        /** @var array<string, mixed> $params */
        $params = ($params['primary'] ?? []) + $params;
        $file = $params['path'] ?? '';
        $server = [
            'user' => $params['user'] ?? null,
            'password' => $params['password'] ?? null,
            'host' => $params['host'] ?? null,
            'port' => $params['port'] ?? null,
            'path' => $params['dbname'] ?? null,
        ];

        return match ($params['driver'] ?? null) {
            'pdo_sqlite', 'sqlite3' => $file === '' || $file === ':memory:'
                ? null
                : QueueInternals::buildDsn('sqlite', ['path' => $file]),
            'pdo_pgsql', 'pgsql' => QueueInternals::buildDsn(
                'postgresql',
                $server + array_intersect_key($params, array_flip(self::POSTGRES_PARAMETERS)),
            ),
            'pdo_mysql', 'mysqli' => QueueInternals::buildDsn(
                'mysql',
                self::mysql($params['driver'], $params) + $server,
            ),
            default => null,
        };
    }

    /**
     * @param array<string, mixed> $params
     * @return array<string, mixed>
     */
    private static function mysql(string $driver, #[\SensitiveParameter] array $params): array
    {
        $socket = MysqlSettings::socket($driver, $params['host'] ?? null, $params['unix_socket'] ?? null);
        $options = (array) ($params['driverOptions'] ?? []);
        if ($driver === 'pdo_mysql') {
            return $socket + MysqlSettings::pdoTls($options);
        }

        $given = array_filter(array_intersect_key($params, array_flip(MysqlSettings::TLS_NAMES)));
        $flags = is_numeric($options['flags'] ?? null) ? (int) $options['flags'] : 0;
        if (!$given && !($flags & MYSQLI_CLIENT_SSL)) {
            return $socket;
        }
        $verifiesByDefault = $given || !empty($options[MYSQLI_OPT_SSL_VERIFY_SERVER_CERT]);
        $verify =
            $flags & MYSQLI_CLIENT_SSL_VERIFY_SERVER_CERT ||
            ($verifiesByDefault && !($flags & MYSQLI_CLIENT_SSL_DONT_VERIFY_SERVER_CERT));

        return $socket + MysqlSettings::tls($given, $verify);
    }
}
