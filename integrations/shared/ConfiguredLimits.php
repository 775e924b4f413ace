<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Queue;
use JobQueue\StoreException;

/**
 * Checks the concurrency and rate limits in a framework's configuration, and removes those that it no longer lists.
 *
 * A worker stores each configured limit with a note that says where it comes from. The note tells it from the limits
 * that operators or application code have set, which are never removed here.
 *
 * @internal
 */
final class ConfiguredLimits
{
    /**
     * Rejects a job name such as "SendMail" for App\Jobs\SendMail, because its limit would apply to no job.
     *
     * @param string $prefix the adapter's prefix of job names. The store ignores it in a limit, so it can mark a name
     *     that is deliberately not that of a class.
     * @throws \ValueError
     */
    public static function checkName(?string $name, string $prefix): void
    {
        if ($name !== null && preg_match('/^\w+$/', $name) && !class_exists($name)) {
            throw new \ValueError(
                "the name \"$name\" is not a class; add its namespace, " .
                    "or write \"$prefix$name\" if the jobs have exactly this name",
            );
        }
    }

    /**
     * Removes the queue's limits that have $note and are not in $configured. Call it only for a queue that the worker
     * serves, because other queues may belong to another application.
     *
     * @param array<array{group?: ?string, name?: ?string, tag?: ?string, arg?: ?string}> $configured for this queue
     */
    public static function removeUnlisted(Queue $store, string $queue, string $note, array $configured): void
    {
        $listed = array_map(self::selection(...), $configured);
        try {
            foreach ($store->limits($queue) as $limit) {
                if ($limit['note'] === $note && !in_array(self::selection($limit), $listed, true)) {
                    $store->removeLimit($queue, ...self::selection($limit));
                }
            }
        } catch (StoreException) {
            // A worker may start before its store, and reports that itself. The next one to start removes the limits.
        }
    }

    /**
     * Returns the keys that say which jobs a limit applies to.
     *
     * @param array{group?: ?string, name?: ?string, tag?: ?string, arg?: ?string} $limit
     * @return array{group: ?string, name: ?string, tag: ?string, arg: ?string}
     */
    private static function selection(array $limit): array
    {
        return [
            'group' => $limit['group'] ?? null,
            // The store lists a job's name without the adapter's prefix.
            'name' => isset($limit['name']) ? preg_replace('/^(laravel|symfony):/', '', $limit['name']) : null,
            'tag' => $limit['tag'] ?? null,
            'arg' => $limit['arg'] ?? null,
        ];
    }
}
