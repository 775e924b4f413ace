<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Transport;

use Symfony\Component\Messenger\Exception\InvalidArgumentException;

/**
 * Splits what follows "jobqueue:" into the DSN of a store and options. It also understands the DSNs and options of
 * Messenger's Doctrine and Redis transports.
 *
 * TransportFactory first removes the transport's own options with take(). It then passes what remains to the extension,
 * as storeDsn() and storeOptions(). Both are sorted by name, because they are also compared to find the transports that
 * share a store.
 *
 * @internal
 */
final class TransportDsn
{
    private const ALIASES = ['queue_name' => 'queue', 'stream' => 'queue', 'auto_setup' => 'migrate'];

    /** Options that tune how Messenger's own transports read their table or stream. */
    private const IGNORED = [
        'use_notify',
        'check_delayed_interval',
        'get_notify_timeout',
        'group',
        'consumer',
        'claim_interval',
        'delete_after_ack',
        'delete_after_reject',
        'stream_max_entries',
        'serializer',
    ];

    /** The Doctrine connection, if the DSN names one. */
    public ?string $connectionName = null;

    /** The DSN without its query string. It may contain a password. */
    public readonly string $address;

    /** @var array<string> the query string's values by name, still URL-encoded so that they are passed on unchanged */
    private array $parameters = [];

    /**
     * @var array<mixed> the transport's `options` in the configuration, except those that the query string overrides
     */
    private array $options;

    /**
     * @param array<mixed> $options
     * @param \Closure(string): string $dsnOfConnection returns the DSN for the name of a Doctrine connection
     */
    public function __construct(
        #[\SensitiveParameter] string $dsn,
        #[\SensitiveParameter] array $options,
        \Closure $dsnOfConnection,
    ) {
        [$address, $query] = self::splitAt('?', $dsn);
        if ($address === '') {
            throw new InvalidArgumentException(
                'The DSN "jobqueue:" names no store. Write, for example, ' .
                    '"jobqueue:doctrine://default" or "jobqueue:redis://localhost".',
            );
        } elseif (str_starts_with($address, 'doctrine://')) {
            // doctrine://default stands for that connection's DSN. The transport's parameters come last, and so win.
            $this->connectionName = substr($address, strlen('doctrine://'));
            [$address, $inherited] = self::splitAt('?', $dsnOfConnection($this->connectionName));
            $query = "$inherited&$query";
        } elseif (preg_match('~^(?:redis|valkey)://((?:[^/]*@)?/.+)$~', $address, $match)) {
            // A path without a host, as in redis:///run/redis.sock, is a socket.
            $address = "redis+unix://$match[1]";
        } elseif (preg_match('~^((?:redis|valkey)s?://[^/]+)/(?!\d+/?$)([^/@]+)(?:/[^/@]*){0,2}$~', $address, $match)) {
            // In Messenger's redis://HOST/STREAM/GROUP/CONSUMER, the stream becomes the queue and the rest is dropped.
            // The pattern excludes redis://HOST/2, in which the number selects a database.
            $address = $match[1];
            $query = "$query&stream=$match[2]";
        }

        foreach (array_filter(explode('&', $query)) as $parameter) {
            [$name, $value] = self::splitAt('=', $parameter);
            $this->parameters[$name] = $value;
        }
        $this->address = $address;
        $this->parameters = self::translate($this->parameters);
        $this->options = array_diff_key(self::translate($options), $this->parameters);
        $table = $this->take('table_name');
        if ($table) {
            throw new InvalidArgumentException(
                sprintf(
                    'The option "table_name" (%s) is not supported. ' .
                        'Remove it, and give transports that need to be separate different values of "queue". ' .
                        'Applications in one database need that too, or on PostgreSQL their own "schema".',
                    json_encode($table),
                ),
            );
        }
    }

    /** Removes an option and returns its value, or null if it is not set. */
    public function take(string $name): mixed
    {
        $value = isset($this->parameters[$name])
            ? rawurldecode($this->parameters[$name])
            : $this->options[$name] ?? null;
        unset($this->parameters[$name], $this->options[$name]);

        return $value;
    }

    public function usesDoctrineServer(): bool
    {
        return $this->connectionName !== null && !str_starts_with($this->address, 'sqlite:');
    }

    public function storeDsn(): string
    {
        ksort($this->parameters);
        $pairs = array_map(
            static fn($name, $value) => "$name=$value",
            array_keys($this->parameters),
            $this->parameters,
        );

        return $pairs ? $this->address . '?' . implode('&', $pairs) : $this->address;
    }

    /** @return array<string, mixed> the options that remain, under the extension's names, such as readTimeout */
    public function storeOptions(): array
    {
        $options = [];
        foreach ($this->options as $name => $value) {
            $camelCase = lcfirst(str_replace('_', '', ucwords((string) $name, '_')));
            $options[$camelCase] = $value;
        }
        ksort($options);

        return $options;
    }

    /**
     * @param non-empty-string $separator
     * @return array{string, string} the text before the first separator, and the rest or ""
     */
    private static function splitAt(string $separator, #[\SensitiveParameter] string $text): array
    {
        $parts = explode($separator, $text, 2);

        return [$parts[0], $parts[1] ?? ''];
    }

    /**
     * Renames or drops the options of Messenger's own transports.
     *
     * @template T
     * @param array<T> $options
     * @return array<T>
     */
    private static function translate(#[\SensitiveParameter] array $options): array
    {
        foreach (array_intersect_key(self::ALIASES, $options) as $alias => $name) {
            $options[$name] ??= $options[$alias];
        }

        return array_diff_key($options, self::ALIASES, array_flip(self::IGNORED));
    }
}
