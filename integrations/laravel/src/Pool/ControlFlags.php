<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Pool;

use Illuminate\Cache\Events\KeyWritten;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Foundation\Events\MaintenanceModeEnabled;

/**
 * Remembers the flags of queue:restart, queue:pause and `artisan down` for 30 ms, because reading them can cost more
 * than a short job. If this process runs one of these commands, it takes effect at once.
 *
 * @internal
 */
final class ControlFlags
{
    private const MAX_AGE_NS = 30_000_000;

    /** @var array<string, mixed> */
    private array $values = [];
    private int $expiresAtNs = 0;

    public function __construct(Dispatcher $events)
    {
        $events->listen(KeyWritten::class, function (KeyWritten $event): void {
            if (str_starts_with((string) $event->key, 'illuminate:queue')) {
                $this->values = [];
            }
        });
        $events->listen(MaintenanceModeEnabled::class, function (): void {
            $this->values = [];
        });
    }

    /**
     * @template T
     * @param \Closure(): T $read
     * @return T
     */
    public function remember(string $name, \Closure $read): mixed
    {
        $now = hrtime(true);
        if ($now >= $this->expiresAtNs) {
            $this->values = [];
            $this->expiresAtNs = $now + self::MAX_AGE_NS;
        }

        /** @var T */
        return $this->values[$name] ??= $read();
    }
}
