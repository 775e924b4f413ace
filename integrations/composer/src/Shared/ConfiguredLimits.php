<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Internal\QueueInternals;
use JobQueue\Queue;

/**
 * Passes the limits in a framework's configuration to the extension, whose workers keep them stored.
 *
 * @internal
 */
final class ConfiguredLimits
{
    /**
     * @param array<array{queue: string, name?: ?string}> $limits each has the arguments of Queue::limit()
     * @throws \ValueError naming the invalid entry
     */
    public static function declare(Queue $store, array $limits, string $framework, string $prefix): void
    {
        QueueInternals::beginLimits($store, "from $framework's configuration");
        foreach ($limits as $index => $limit) {
            try {
                self::checkName($limit['name'] ?? null, $prefix);
                QueueInternals::declareLimit($store, ...$limit);
            } catch (\ValueError | \TypeError $e) {
                throw new \ValueError("jobqueue.limits.$index: {$e->getMessage()}", previous: $e);
            }
        }
    }

    /**
     * Rejects a job name such as "SendMail" for App\Jobs\SendMail, because its limit would apply to no job.
     *
     * @param string $prefix the adapter's prefix of job names. The store ignores it in a limit, so it can mark a name
     *     that is deliberately not that of a class.
     * @throws \ValueError
     */
    private static function checkName(?string $name, string $prefix): void
    {
        if ($name !== null && preg_match('/^\w+$/', $name) && !class_exists($name)) {
            throw new \ValueError(
                "the name \"$name\" is not a class; add its namespace, " .
                    "or write \"$prefix$name\" if the jobs have exactly this name",
            );
        }
    }
}
