<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\ChainedBatch;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Relation;

/**
 * Finds the tags and arguments of a job that exists only in serialized form: a later member of a chain, or a failed job
 * of another driver. Filters need them, for example to erase one person's jobs (see Eraser).
 *
 * A plain unserialize() would load the job's models, which may be gone. parse() therefore allows no classes, so that
 * PHP returns "incomplete" objects with only a class name and properties. restore() then builds the real objects from
 * those, and replaces each model by one that has only its key.
 *
 * @internal
 */
final class SerializedJob
{
    /** Ends the recursion for objects that refer to each other. */
    private const MAX_DEPTH = 6;

    /** Captures the class and the key of a serialized model. */
    private const MODEL_PATTERN = '/ModelIdentifier":\d+:{s:5:"class";s:\d+:"([^"]+)";s:2:"id";(?:i:|s:\d+:")([^";]+)/';

    /** Returns the serialized job in Laravel's payload, or "" if there is none or it cannot be decrypted. */
    public static function commandOf(mixed $fields): string
    {
        $command = isset($fields['data']['commandName']) ? $fields['data']['command'] : '';

        return Job::isEncrypted($fields) ? rescue(static fn() => decrypt($command), '', report: false) : $command;
    }

    /**
     * Returns the properties of a serialized object, or the entries of an array. Objects among them stay incomplete.
     */
    public static function propertiesOf(string $command): array
    {
        return (array) self::parse($command);
    }

    /** @return list<string> the serialized jobs that follow this one in its chain, including those in batches */
    public static function chainOf(string $command): array
    {
        $properties = self::propertiesOf($command);
        $isBatch = ($properties['__PHP_Incomplete_Class_Name'] ?? null) === ChainedBatch::class;
        $chained = array_map(self::parse(...), $properties['chained'] ?? []);

        return self::flatten([$isBatch ? self::parse($command) : [], $chained]);
    }

    /** @return array<string, mixed> the fields that this driver would have added to Laravel's payload */
    public static function payloadFields(string $command, bool $isHidden): array
    {
        try {
            $job = self::restore(self::parse($command), depth: 0);

            return [Payload::ARGUMENTS_FIELD => $isHidden ? false : JobArguments::of($job)] +
                (new JobOptions($job, app(Store::class)))->payloadFields();
        } catch (\Throwable) {
            // The class is gone, or the job is a closure, which cannot be restored without loading its models.
            preg_match_all(self::MODEL_PATTERN, $command, $models, PREG_SET_ORDER);

            return [
                Payload::ARGUMENTS_FIELD => $isHidden ? false : [],
                'tags' => array_map(static fn($model) => self::modelClass($model[1]) . ":$model[2]", $models),
            ];
        }
    }

    /**
     * Builds a payload from the variables that a closure has captured, as parse() returns them. A model becomes its key
     * and a tag, and other objects are dropped.
     *
     * @return array{data: array, tags: list<string>}
     */
    public static function closureFields(array $variables): array
    {
        $fields = ['data' => [], 'tags' => []];
        foreach ($variables as $name => $value) {
            $properties = (array) $value;
            if (($properties['__PHP_Incomplete_Class_Name'] ?? null) === ModelIdentifier::class) {
                $value = $properties['id'];
                foreach ((array) $value as $key) {
                    $fields['tags'][] = self::modelClass($properties['class']) . ":$key";
                }
            }
            $fields['data'][$name] = is_array($value) ? array_filter($value, is_scalar(...)) : $value;
        }

        return ['data' => array_filter($fields['data'], static fn($value) => !is_object($value))] + $fields;
    }

    /**
     * Unserializes without creating the application's objects. The @ silences PHP's warnings about a class that only
     * implements Serializable, and about an enum that is gone.
     */
    private static function parse(string $command): mixed
    {
        return @unserialize($command, ['allowed_classes' => false]);
    }

    /** @return list<string> the serialized jobs in nested arrays and batches */
    private static function flatten(mixed $jobs): array
    {
        if (is_array($jobs)) {
            return array_merge(...array_map(self::flatten(...), array_values($jobs)));
        }
        $properties = (array) $jobs;

        // A batch's `jobs` is an incomplete Collection, whose only array property holds the items.
        return ($properties['__PHP_Incomplete_Class_Name'] ?? null) === ChainedBatch::class
            ? self::flatten(array_filter((array) $properties['jobs'], is_array(...)))
            : [serialize($jobs)];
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

        $serialized = serialize($value);
        $hasModels = str_contains($serialized, ModelIdentifier::class);

        return $hasModels ? self::restoreObject((array) $value, $depth) : unserialize($serialized);
    }

    /** Builds an object from its properties. It bypasses __unserialize(), which would load the models. */
    private static function restoreObject(array $properties, int $depth): object
    {
        $class = array_shift($properties); // The first property of an incomplete object is its class name.
        if ($class === ModelIdentifier::class) {
            return self::restoreModels($properties['class'], $properties['id']);
        }
        $object = (new \ReflectionClass($class))->newInstanceWithoutConstructor();
        foreach ($properties as $key => $value) {
            try {
                $property = new \ReflectionProperty($class, last(explode("\0", (string) $key)));
                // Only the declaring class may initialize a readonly property.
                $property = new \ReflectionProperty($property->class, $property->name);
                $property->setValue($object, self::restore($value, $depth + 1));
            } catch (\ReflectionException | \TypeError) {
                // The class has changed since. Its other properties still count.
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

    private static function modelClass(string $name): string
    {
        return Relation::getMorphedModel($name) ?? $name;
    }
}
