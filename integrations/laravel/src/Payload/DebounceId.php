<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Payload;

use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Notifications\Notification;
use JobQueue\Shared\ValueDigest;
use Laravel\SerializableClosure\SerializableClosure;
use Laravel\SerializableClosure\Support\ReflectionClosure;
use Laravel\SerializableClosure\UnsignedSerializableClosure;

/**
 * Derives the uniqueId of a debounced job that declares none from the job's own properties (rule A13).
 *
 * JobArguments would not do: it omits long, nested and hidden values, and jobs that differ in those must all run.
 *
 * @internal
 */
final class DebounceId
{
    /** @param object $subject the application's job, listener, mailable, notification or event */
    public static function of(object $job, object $subject): string
    {
        $values = $job instanceof CallQueuedListener ? $job->data : self::ownProperties($subject);

        return ValueDigest::of($values, JobOptions::text(config('app.key')), self::identify(...));
    }

    /** @return array<mixed> */
    private static function ownProperties(object $subject): array
    {
        // Like Laravel, serialize a clone, because __sleep() or __serialize() may change the object.
        $properties = ValueDigest::propertiesOf(clone $subject);
        // Laravel reads only public settings, so a private $timeout is the job's own.
        foreach (JobArguments::OPTIONS as $name) {
            unset($properties[$name]);
        }
        foreach (JobArguments::ignoredOfTraits($subject) as $name) {
            unset($properties[$name], $properties["\0*\0$name"]);
        }
        if ($subject instanceof Notification) {
            unset($properties['id']); // Laravel generates one for each recipient.
        }

        return $properties;
    }

    /** @return array<mixed>|null */
    private static function identify(object $value): ?array
    {
        return match (true) {
            // The trait SerializesModels has replaced a model or a collection. Its loaded relations do not count.
            $value instanceof ModelIdentifier => [$value->class, $value->connection, self::keyText($value->id)],
            $value instanceof Model => [$value::class, $value->getConnectionName(), self::keyOrAttributes($value)],
            // The serialized form of a closure has an id that differs between instances.
            $value instanceof SerializableClosure,
            $value instanceof UnsignedSerializableClosure
                => self::identifyClosure($value->getClosure()),
            $value instanceof \Closure => self::identifyClosure($value), // one that such a closure uses
            default => null,
        };
    }

    /** A model has no key if it is unsaved or a pivot, or was selected without it. getKey() may then throw. */
    private static function keyOrAttributes(Model $model): mixed
    {
        $name = $model->getKeyName();
        $attributes = $model->getAttributes();

        return is_string($name) && isset($attributes[$name]) ? self::keyText($attributes[$name]) : $attributes;
    }

    /** The keys 7 and "7" select the same row. */
    private static function keyText(mixed $key): mixed
    {
        return match (true) {
            is_array($key) => array_map(self::keyText(...), $key),
            is_int($key) => (string) $key,
            default => $key,
        };
    }

    /** @return array<mixed> what Laravel stores of the closure */
    private static function identifyClosure(\Closure $closure): array
    {
        $function = new ReflectionClosure($closure);

        return [
            $function->getCode(),
            $function->getUseVariables(),
            $function->getClosureScopeClass()?->name,
            $function->isBindingRequired() ? $function->getClosureThis() : null,
        ];
    }
}
