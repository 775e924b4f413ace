<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Payload;

use Illuminate\Database\Connection;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\AnonymousNotifiable;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Support\Arr;
use JobQueue\Laravel\Configuration\Store;

/**
 * Computes the key that duplicates of a job share, for the attributes Unique and Debounce.
 *
 * The key consists of:
 *
 * - the job's class, its uniqueId() and its group;
 * - the recipient and channel, or a listener's method, because Laravel queues a separate job for each;
 * - the tenant, because tenants can have the same uniqueId().
 *
 * @internal
 */
final class UniqueKey
{
    /** The settings of a database connection that select the data it sees. */
    private const LOCATION_KEYS = [
        'url',
        'host',
        'port',
        'unix_socket',
        'write',
        'username',
        'database',
        'search_path',
        'schema',
        'prefix',
    ];

    /**
     * @param object $job the queued job, which may be Laravel's wrapper of a listener, mailable or notification
     * @param string $class the application's class, which has the attribute
     * @param \Closure(): string $uniqueId returns the application's uniqueId
     */
    public static function of(object $job, string $class, \Closure $uniqueId, string $group, Store $store): string
    {
        $recipient = match (true) {
            $job instanceof CallQueuedListener => $job->method,
            $job instanceof SendQueuedMailable => [
                $job->mailable->to ?? null,
                $job->mailable->cc ?? null,
                $job->mailable->bcc ?? null,
            ],
            $job instanceof SendQueuedNotifications => [
                $job->channels,
                $job->notifiables->map(self::identify(...))->all(),
            ],
            default => null,
        };

        // Operators see the key, and its parts can contain addresses or a database's password.
        return hash('sha256', serialize([$class, $uniqueId(), $recipient, $group, self::tenant($store)]));
    }

    private static function identify(mixed $notifiable): mixed
    {
        return match (true) {
            $notifiable instanceof AnonymousNotifiable => $notifiable->routes,
            is_object($notifiable) && method_exists($notifiable, 'getKey') => [
                $notifiable::class,
                JobOptions::text($notifiable->getKey()),
            ],
            default => $notifiable,
        };
    }

    /**
     * Returns a value that differs between the tenants of a multi-tenant application.
     * Tenancy packages have no common interface, so it consists of what they change: the cache prefix and the database
     * connections.
     *
     * @return list<mixed>
     */
    private static function tenant(Store $store): array
    {
        $changed = self::changedLocations($store);
        // DB::connectUsing() and setTablePrefix() bypass the configuration.
        $name = $store->databases()->getDefaultConnection();
        /** @var Connection $default */
        $default = $store->databases()->connection($name);
        $switchedDefault = $name === $store->bootConfig()['default'] ? null : [$name, $default->getDatabaseName()];

        return [config('cache.prefix'), $changed, $switchedDefault, $default->getTablePrefix()];
    }

    /**
     * The LOCATION_KEYS of each database connection in which they have changed since the boot, sorted by name.
     *
     * @return array<mixed>
     */
    private static function changedLocations(Store $store): array
    {
        $locationOf = static fn(?array $config) => Arr::only($config ?? [], self::LOCATION_KEYS);
        /** @var array<array<mixed>|null> $connections */
        $connections = config('database.connections');
        $changed = array_filter(
            array_map($locationOf, $connections),
            fn(array $location, $name) => $location !== $locationOf($store->bootConfig()['connections'][$name] ?? null),
            ARRAY_FILTER_USE_BOTH,
        );
        ksort($changed);

        return $changed;
    }
}
