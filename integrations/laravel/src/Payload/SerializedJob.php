<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Payload;

use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Relation;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Job;

/**
 * Reads a job that exists only in serialized form, such as a deleted job or one that is given to pushRaw().
 *
 * A plain unserialize() would load the job's models, which may be gone. parse() therefore allows no classes, so that
 * PHP returns "incomplete" objects with only a class name and properties. restore() then builds the real objects from
 * those, and replaces each model by one that has only its key.
 *
 * @internal
 * @phpstan-import-type Fields from Payload
 */
final class SerializedJob
{
    /** Ends the recursion for objects that refer to each other. */
    private const MAX_DEPTH = 6;

    /** Captures the class and the key of a serialized model. */
    private const MODEL_PATTERN = '/ModelIdentifier":\d+:{s:5:"class";s:\d+:"([^"]+)";s:2:"id";(?:i:|s:\d+:")([^";]+)/';

    /**
     * Returns the serialized job in Laravel's payload, or "" if there is none or it cannot be decrypted.
     *
     * @param Fields|null $fields
     */
    public static function commandOf(mixed $fields): string
    {
        $command = isset($fields['data']['commandName']) ? $fields['data']['command'] : '';

        return Job::isEncrypted($fields) ? rescue(static fn() => self::decrypt($command), '', report: false) : $command;
    }

    /** Decrypts a serialized job. A plain one, which starts with "O:", is returned as it is. */
    public static function decrypt(string $command): string
    {
        /** @var string */
        return str_starts_with($command, 'O:') ? $command : decrypt($command);
    }

    /**
     * Returns the properties of a serialized object. Objects among them stay incomplete.
     *
     * @return array<mixed>
     */
    public static function propertiesOf(string $command): array
    {
        return (array) self::parse($command);
    }

    /**
     * Returns the fields that this driver adds to Laravel's payload at a push, such as the job's arguments and tags.
     *
     * @param bool $isHidden whether to omit the arguments, as for an encrypted job; their field is then false
     * @return array{jobqueue?: array<string, mixed>, ...<string, mixed>}
     */
    private static function payloadFields(string $command, bool $isHidden): array
    {
        try {
            /** @var object $job */
            $job = self::restore(self::parse($command), depth: 0);

            return [Payload::ARGUMENTS_FIELD => $isHidden ? false : JobArguments::of($job)] +
                (new JobOptions($job, app(Store::class)))->payloadFields();
        } catch (\Throwable) {
            // The class is gone, or the job is a closure, which cannot be restored without loading its models.
            // The tags of its models can still be read from the serialized text.
            preg_match_all(self::MODEL_PATTERN, $command, $models, PREG_SET_ORDER);

            return [
                Payload::ARGUMENTS_FIELD => $isHidden ? false : [],
                'tags' => array_map(static fn($model) => self::modelClass($model[1]) . ":$model[2]", $models),
            ];
        }
    }

    /**
     * Like payloadFields(), for pushing a decoded payload that lacks those fields, such as that of another driver.
     * Options that affect how the job runs, such as its priority or unique key, are left out.
     *
     * @param Fields $fields
     * @return array<string, mixed>
     */
    public static function recoveredFields(array $fields): array
    {
        $recovered = self::payloadFields(self::commandOf($fields), Payload::isHidden($fields));
        $pushOptions = Arr::only($recovered['jobqueue'] ?? [], 'context');

        /** @var array<string, mixed> */
        return Arr::only($recovered, [Payload::ARGUMENTS_FIELD, 'tags']) + ['jobqueue' => $pushOptions];
    }

    /**
     * Unserializes without creating the application's objects. The @ silences PHP's warnings about a class that only
     * implements Serializable, and about an enum that is gone.
     */
    private static function parse(string $command): mixed
    {
        return @unserialize($command, ['allowed_classes' => false]);
    }

    private static function restore(mixed $value, int $depth): mixed
    {
        if ($depth > self::MAX_DEPTH) {
            return null;
        }
        if (is_array($value)) {
            return array_map(static fn($element) => self::restore($element, $depth + 1), $value);
        }
        if (!is_object($value)) {
            return $value;
        }

        // An object that contains no model is safe to unserialize in the normal way.
        $serialized = serialize($value);
        $hasModels = str_contains($serialized, ModelIdentifier::class);

        return $hasModels ? self::restoreObject((array) $value, $depth) : unserialize($serialized);
    }

    /**
     * Builds an object from its properties. It bypasses __unserialize(), which would load the models.
     *
     * @param array<mixed> $properties
     */
    private static function restoreObject(array $properties, int $depth): object
    {
        /** @var class-string $class */
        $class = array_shift($properties); // The first property of an incomplete object is its class name.
        if ($class === ModelIdentifier::class) {
            /** @var array{class: string, id: mixed} $properties */
            return self::restoreModels($properties['class'], $properties['id']);
        }
        $object = (new \ReflectionClass($class))->newInstanceWithoutConstructor();
        foreach ($properties as $key => $value) {
            try {
                // PHP prefixes the name of a private or protected property with "\0Class\0" or "\0*\0".
                $name = Str::afterLast((string) $key, "\0");
                // Only the declaring class may initialize a readonly property.
                $declaringClass = (new \ReflectionProperty($class, $name))->class;
                $property = new \ReflectionProperty($declaringClass, $name);
                $property->setValue($object, self::restore($value, $depth + 1));
            } catch (\ReflectionException | \TypeError) {
                // The property was removed or has changed its type since the push, so it is skipped.
            }
        }

        return $object;
    }

    /** Returns a model that has only its key, or a collection of them if $id is a list. */
    private static function restoreModels(string $name, mixed $id): object
    {
        // The connection's name is invalid on purpose, so that the job's tags() cannot query a relation.
        $model = (new (self::modelClass($name))())->setConnection(self::class);
        $withKey = static fn($key): Model => (clone $model)->setRawAttributes([$model->getKeyName() => $key]);

        return is_array($id) ? $model->newCollection(array_map($withKey, $id)) : $withKey($id);
    }

    /** @return class-string<Model> */
    private static function modelClass(string $name): string
    {
        /** @var class-string<Model> */
        return Relation::getMorphedModel($name) ?? $name;
    }
}
