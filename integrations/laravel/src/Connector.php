<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Connectors\ConnectorInterface;
use Illuminate\Support\Str;
use JobQueue\OpenTelemetry\TracedQueue;
use OpenTelemetry\API\Globals;

/** Creates the driver from a connection in config/queue.php. The README describes the keys. */
final class Connector implements ConnectorInterface
{
    private const CONFIG_KEYS = ['driver', 'dsn', 'queue', 'retry_after', 'after_commit', 'tracing', 'options'];

    /** The largest payload that the library supports. */
    private const MAX_PAYLOAD_BYTES = 64 << 20;

    /** @param array<string, mixed> $config */
    public function connect(#[\SensitiveParameter] array $config): Queue
    {
        if (! extension_loaded('jobqueue')) {
            throw new \RuntimeException('the extension jobqueue is not loaded in this PHP (php --ri jobqueue)');
        }
        $unknown = array_diff(array_keys($config), self::CONFIG_KEYS);
        if ($unknown) {
            throw new \InvalidArgumentException(sprintf(
                'queue connection: unknown key "%s" (allowed: %s)',
                reset($unknown),
                implode(', ', self::CONFIG_KEYS),
            ));
        }
        $lease = $config['retry_after'] ?? 90;
        if (! is_numeric($lease) || $lease < 1) {
            throw new \InvalidArgumentException(sprintf(
                'queue connection: retry_after must be at least 1 second, got %s',
                var_export($lease, true),
            ));
        }
        $tracing = (bool) ($config['tracing'] ?? false);
        if ($tracing && ! (class_exists(TracedQueue::class) && class_exists(Globals::class))) {
            throw new \InvalidArgumentException('queue connection: tracing needs the packages jobqueue/jobqueue and open-telemetry/sdk');
        }

        return new Queue(
            new \JobQueue\Queue($config['dsn'] ?? null, $this->nativeOptions($config)),
            $config['queue'] ?? 'default',
            (float) $lease,
            (bool) ($config['after_commit'] ?? false),
            $tracing,
        );
    }

    /** Laravel's own drivers limit neither crashes nor payload size, so lift both limits unless the DSN or the options set them. */
    private function nativeOptions(array $config): array
    {
        $options = $config['options'] ?? [];
        $dsn = $config['dsn'] ?? (string) getenv('JOBQUEUE_DSN');
        foreach (['max_crashes' => 0, 'max_payload' => self::MAX_PAYLOAD_BYTES] as $name => $value) {
            if (! isset($options[$name]) && ! preg_match("/[?&]$name=/", $dsn)) {
                $options[Str::camel($name)] ??= $value;
            }
        }

        return $options;
    }
}
