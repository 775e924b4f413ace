<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\ChainedBatch;
use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Relation;
use Illuminate\Support\Arr;

/**
 * Finds the tags and arguments of a job that exists only in serialized form: a later member of a chain, or a failed job
 * of another driver. Filters need them, for example to erase one person's jobs (see Eraser). As in Laravel's
 * payload, a "command" is a job object after serialize().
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
        // If this job stands for a batch within the chain, the jobs of that batch are still to come as well.
        $ownBatch = self::classOf($properties) === ChainedBatch::class ? self::parse($command) : [];
        $laterJobs = array_map(self::parse(...), $properties['chained'] ?? []);

        return self::flatten([$ownBatch, $laterJobs]);
    }

    /**
     * Returns the fields that this driver adds to Laravel's payload at a push, such as the job's arguments and tags.
     *
     * @param bool $isHidden whether to omit the arguments, as for an encrypted job; their field is then false
     * @return array<string, mixed>
     */
    public static function payloadFields(string $command, bool $isHidden): array
    {
        try {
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
     * Returns only what is needed to find and erase the job. Options that affect how it runs, such as its priority or
     * unique key, are left out.
     */
    public static function recoveredFields(array $fields): array
    {
        $recovered = self::payloadFields(self::commandOf($fields), Payload::isHidden($fields));
        $pushOptions = Arr::only($recovered['jobqueue'] ?? [], 'context');

        return Arr::only($recovered, [Payload::ARGUMENTS_FIELD, 'tags']) + ['jobqueue' => $pushOptions];
    }

    /**
     * Builds a payload from the variables that a closure has captured, as parse() returns them. For `use ($user)`, the
     * data is ['user' => 42] and the tag is "App\Models\User:42". Objects other than models are dropped.
     *
     * @return array{data: array, tags: list<string>}
     */
    public static function closureFields(array $variables): array
    {
        $data = $tags = [];
        foreach ($variables as $name => $variable) {
            $properties = (array) $variable;
            $isModel = self::classOf($properties) === ModelIdentifier::class;
            if ($isModel) {
                // A collection of models has a list of keys.
                foreach ((array) $properties['id'] as $key) {
                    $tags[] = self::modelClass($properties['class']) . ":$key";
                }
            }

            $value = $isModel ? $properties['id'] : $variable;
            if (!is_object($value)) {
                $data[$name] = is_array($value) ? array_filter($value, is_scalar(...)) : $value;
            }
        }

        return ['data' => $data, 'tags' => $tags];
    }

    /**
     * Unserializes without creating the application's objects. The @ silences PHP's warnings about a class that only
     * implements Serializable, and about an enum that is gone.
     */
    private static function parse(string $command): mixed
    {
        return @unserialize($command, ['allowed_classes' => false]);
    }

    /** Returns the original class of an incomplete object that was cast to an array, or null for any other array. */
    private static function classOf(array $properties): mixed
    {
        return $properties['__PHP_Incomplete_Class_Name'] ?? null;
    }

    /**
     * @param mixed $node a parsed job, a parsed batch, or a nested array of both
     * @return list<string> every job in $node, serialized again
     */
    private static function flatten(mixed $node): array
    {
        if (is_array($node)) {
            return array_merge(...array_map(self::flatten(...), array_values($node)));
        }
        $properties = (array) $node;
        if (self::classOf($properties) === ChainedBatch::class) {
            // A batch's `jobs` is an incomplete Collection, whose only array property holds the items.
            return self::flatten(array_filter((array) $properties['jobs'], is_array(...)));
        }

        return [serialize($node)];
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
                // PHP prefixes the name of a private or protected property with "\0Class\0" or "\0*\0".
                $name = last(explode("\0", (string) $key));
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

    private static function modelClass(string $name): string
    {
        return Relation::getMorphedModel($name) ?? $name;
    }
}
