<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Broadcasting\PendingBroadcast;
use Illuminate\Foundation\Bus\PendingDispatch;
use Illuminate\Mail\SentMessage;
use Illuminate\Support\Collection;
use JobQueue\InvalidStepValue;

/**
 * Converts the result of a step or child to and from its stored form. Plain values stay readable, and objects are
 * serialized. A model is not loaded again: a later step may have changed or deleted it, and every run must take the
 * same branches.
 *
 * @internal
 */
final class StepValue
{
    private const KEY = 'laravel:serialized';

    public static function pack(mixed $value): mixed
    {
        $value = self::withoutMessages($value);
        try {
            return self::isPlain($value) ? $value : [self::KEY => base64_encode(serialize($value))];
        } catch (\Exception $e) {
            throw new InvalidStepValue(
                'A result of type ' .
                    get_debug_type($value) .
                    " cannot be stored: {$e->getMessage()}. Return an id instead.",
            );
        }
    }

    /** Only for what pack() has returned. A signal or the result of a named job could instantiate any class. */
    public static function unpack(mixed $stored): mixed
    {
        return is_array($stored) && isset($stored[self::KEY])
            ? unserialize(base64_decode($stored[self::KEY]))
            : $stored;
    }

    private static function isPlain(mixed $value): bool
    {
        return is_array($value)
            ? !isset($value[self::KEY]) && collect($value)->every(self::isPlain(...))
            : !is_object($value);
    }

    /**
     * A pending object sends when it is destroyed, and so would each restored copy. A sent mail holds its attachments.
     */
    private static function withoutMessages(mixed $value): mixed
    {
        return match (true) {
            $value instanceof PendingDispatch,
            $value instanceof PendingBroadcast,
            $value instanceof SentMessage
                => null,
            $value instanceof Collection => (clone $value)->transform(self::withoutMessages(...)),
            is_array($value) => array_map(self::withoutMessages(...), $value),
            default => $value,
        };
    }
}
