<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

/**
 * Maps the settings of PHP's MySQL clients to those of QueueInternals::buildDsn().
 *
 * @internal
 */
final class MysqlSettings
{
    public const TLS_NAMES = ['ssl_ca', 'ssl_capath', 'ssl_cert', 'ssl_key', 'ssl_cipher'];

    /** @return array<string, mixed> */
    public static function socket(string $extension, mixed $host, mixed $path): array
    {
        // Both extensions use a socket for "localhost", and for no other host.
        return match (true) {
            $host && $host !== 'localhost' => [],
            (bool) $path => ['host' => 'localhost', 'port' => null, 'socket' => $path],
            default => ['host' => 'localhost', 'socket' => (string) ini_get("$extension.default_socket")],
        };
    }

    /**
     * @param array<mixed> $options of PDO's constructor
     * @return array<string, mixed>
     */
    public static function pdoTls(array $options): array
    {
        if (!$options) {
            return [];
        }
        $given = [];
        foreach ([...self::TLS_NAMES, 'ssl_verify_server_cert'] as $name) {
            $constant = (PHP_VERSION_ID < 80400 ? 'PDO::MYSQL_ATTR_' : 'Pdo\Mysql::ATTR_') . strtoupper($name);
            $attribute = defined($constant) ? constant($constant) : null;
            // Even null turns TLS on.
            if (is_int($attribute) && array_key_exists($attribute, $options)) {
                $given[$name] = $options[$attribute];
            }
        }
        $verify = (bool) ($given['ssl_verify_server_cert'] ?? true);
        unset($given['ssl_verify_server_cert']);

        return $given ? self::tls($given, $verify) : [];
    }

    /**
     * @param array<string, mixed> $given by TLS_NAMES
     * @return array<string, mixed>
     */
    public static function tls(array $given, bool $verify): array
    {
        $given = array_filter($given);
        // Without verification, the CA is often a placeholder such as true.
        $trust = $verify ? ['ca' => $given['ssl_ca'] ?? ($given['ssl_capath'] ?? null)] : ['verify' => false];
        unset($given['ssl_ca'], $given['ssl_capath']);

        return ['tls' => true] + $trust + $given;
    }
}
