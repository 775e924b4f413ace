<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Arr;
use JobQueue\Queue as Native;
use JobQueue\Shared\ConfiguredLimits;

/**
 * Copies the setting `limits`, a list of concurrency and rate limits such as ['queue' => 'mail', 'rate' => 10], to the
 * store. That is the database that holds the jobs, where all workers share the limits.
 *
 * @internal
 */
final class Limits
{
    /** Marks the concurrency and rate limits that come from the configuration, and not from an operator. */
    private const LIMIT_NOTE = "from Laravel's configuration";

    /** Stores each limit. An entry without values, such as ['queue' => 'mail'], removes that limit. */
    public static function store(Native $store, array $limits): void
    {
        foreach ($limits as $i => $limit) {
            $selection = Arr::only($limit, ['queue', 'group', 'name', 'tag', 'arg']);
            $options = Arr::whereNotNull(array_diff_key($limit, $selection));
            try {
                if ($options) {
                    ConfiguredLimits::checkName($limit['name'] ?? null, Queue::PREFIX);
                    $store->limit(...$selection + $options + ['note' => self::LIMIT_NOTE]);
                } else {
                    $store->removeLimit(...$selection);
                }
            } catch (\ValueError | \TypeError $e) {
                throw new \InvalidArgumentException(
                    "Invalid configuration: jobqueue.limits.$i: {$e->getMessage()}",
                    previous: $e,
                );
            }
        }
    }

    /** Removes the queue's limits that came from an earlier configuration and are not in $limits. */
    public static function removeUnlisted(Native $store, string $queue, array $limits): void
    {
        $configured = collect($limits)->where('queue', $queue)->all();
        ConfiguredLimits::removeUnlisted($store, $queue, self::LIMIT_NOTE, $configured);
    }
}
