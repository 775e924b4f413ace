<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * Marks a class as a job. Its constructor parameters form the payload and are read from the
 * properties with the same names. The job is stored under $name; the class name is never stored.
 * $unique names the parameter whose value forms the unique (deduplication) key NAME:VALUE.
 * $group names the parameter that puts the job into the group PARAMETER:VALUE, such as "shop:42".
 * $tags can contain parameters in braces: ['billing', 'shop:{shop}']. A tag is left out if one of
 * its arguments is null or an array.
 * These three contain a digest in place of a #[\SensitiveParameter] or of a credential such as $apiKey.
 * $cost is a whole number, or names the parameter that holds it.
 *
 * $debounce delays the job by that time, and a push with the same unique key replaces it. Without
 * $unique, the key consists of all arguments.
 *
 * The worker rebuilds enums, dates and value objects from the declared types of the parameters. See
 * also ArrayOf and PayloadValue. The methods handle() and failed() may declare services (see
 * Worker::resolver()).
 *
 * tries, timeout and backoff are read when the job runs. The other options are fixed when it is
 * pushed. An option of the push replaces the attribute's option of the same name.
 *
 * $cron or $every declares a schedule with the job's name (see Queue::schedule()). A worker stores
 * it when it starts, if the class was passed to Worker::register(). It pushes jobs only while such a
 * worker is running. The constructor must not have required parameters.
 *
 * @strict-properties
 */
final class AsJob
{
    public readonly string $name;
    public readonly ?string $queue;
    public readonly ?int $tries;
    public readonly int|float|null $timeout;
    /** @var int|float|list<int|float>|string|null */
    public readonly int|float|array|string|null $backoff;
    public readonly ?int $priority;
    public readonly int|float|null $delay;
    public readonly int|float|string|null $expires;
    public readonly int $version;
    public readonly ?string $unique;
    public readonly ?string $group;
    public readonly ?string $cron;
    public readonly int|float|null $every;
    public readonly ?string $timezone;
    public readonly ?string $missed;
    public readonly ?string $overlap;
    public readonly ?bool $track;
    public readonly int|float|null $debounce;
    /** @var list<string>|null */
    public readonly ?array $tags;
    public readonly int|float|string|null $cost;

    /**
     * The arguments have the same meaning as in Queue::push() and schedule(). Durations are in seconds.
     *
     * @phpstan-param int|float|non-empty-list<int|float>|string|null $backoff
     * @phpstan-param list<string>|null $tags
     */
    public function __construct(string $name, ?string $queue = null, ?int $tries = null, int|float|null $timeout = null, int|float|array|string|null $backoff = null, ?int $priority = null, int|float|null $delay = null, int|float|string|null $expires = null, int $version = 1, ?string $unique = null, ?string $group = null, ?string $cron = null, int|float|null $every = null, ?string $timezone = null, ?string $missed = null, ?string $overlap = null, ?bool $track = null, int|float|null $debounce = null, ?array $tags = null, int|float|string|null $cost = null) {}
}
