<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Payload;

use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Contracts\Queue\ShouldBeEncrypted;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Events\InvokeQueuedClosure;
use Illuminate\Foundation\Console\QueuedCommand;
use Illuminate\Mail\Mailable;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\AnonymousNotifiable;
use Illuminate\Notifications\Notification;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\CallQueuedClosure;
use Illuminate\Queue\SerializesModels;
use Illuminate\Support\Collection;
use JobQueue\Internal\Arguments;

/**
 * Finds the named arguments of a job, listener, mailable, notification, broadcast event, closure or Artisan command.
 *
 * Laravel's payload is serialized PHP, which only the application can read. The driver therefore also stores plain
 * values, such as {"user": 42}, that the dashboard shows and filters select by. They are the object's own properties,
 * with each model replaced by its key.
 *
 * @internal
 */
final class JobArguments
{
    /** The properties with which an application configures a job. */
    public const OPTIONS = [
        'afterCommit',
        'backoff',
        'connection',
        'delay',
        'deleteWhenMissingModels',
        'failOnTimeout',
        'maxExceptions',
        'queue',
        'queueCost',
        'queuePriority',
        'retryUntil',
        'shouldBeEncrypted',
        'timeout',
        'tries',
        'uniqueFor',
    ];

    /** @var array<class-string, array{array<string, mixed>, bool}> the results of inspectClass() */
    private static array $classes = [];

    /**
     * toPlainValue() as a closure, which is created only once.
     *
     * @var (\Closure(object): mixed)|null
     */
    private static ?\Closure $converter = null;

    /** True while a job that follows an encrypted one in a chain is dispatched. It gets no arguments. */
    public static bool $continuesHiddenChain = false;

    /** @return array<mixed> */
    public static function of(object $job): array
    {
        self::$converter ??= self::toPlainValue(...);
        // These are the jobs in which Laravel queues other things.
        $values = match (true) {
            $job instanceof CallQueuedListener => self::ofListener($job),
            $job instanceof SendQueuedMailable => self::recipientsOf($job->mailable) + self::ofObject($job->mailable),
            $job instanceof SendQueuedNotifications => self::ofNotification($job),
            $job instanceof BroadcastEvent && is_object($job->event) => self::ofObject($job->event),
            $job instanceof CallQueuedClosure => self::variablesOf($job->closure->getClosure()),
            $job instanceof QueuedCommand => self::parametersOf($job),
            default => null,
        };

        return $values === null ? self::ofObject($job) : Arguments::of($values, [], self::$converter);
    }

    /** @return array<mixed> */
    private static function ofObject(object $object): array
    {
        // Laravel ignores ShouldBeEncrypted on an event, but the application clearly wants such values hidden.
        if ($object instanceof ShouldBeEncrypted) {
            return [];
        }
        [$ignored, $serializesItself] = self::$classes[$object::class] ??= self::inspectClass($object);
        // Arguments::of() will call __sleep() or __serialize(), which may change the object. Like Laravel, use a clone.
        if ($serializesItself && (new \ReflectionObject($object))->isCloneable()) {
            $object = clone $object;
        }

        return Arguments::of($object, $ignored, self::$converter, $serializesItself);
    }

    /**
     * A listener receives an event object, the model of an Eloquent event, or the values of a named event.
     *
     * @return array<mixed>
     */
    private static function ofListener(CallQueuedListener $job): array
    {
        $values = [];
        /** @var array<mixed> $received */
        $received = $job->class === InvokeQueuedClosure::class ? $job->data['arguments'] : $job->data;
        foreach ($received as $key => $value) {
            $values += match (true) {
                $value instanceof Model => [lcfirst(class_basename($value)) => $value],
                is_object($value) => self::ofReceivedObject($key, $value),
                default => [$key => $value],
            };
        }

        return $values;
    }

    /**
     * An object that can be shown as one value, such as a date, is one argument. Any other gives its properties.
     *
     * @return array<mixed>
     */
    private static function ofReceivedObject(int|string $key, object $object): array
    {
        $asOneArgument = Arguments::of([$key => $object], [], self::$converter);

        return $asOneArgument ?: self::ofObject($object);
    }

    /**
     * Laravel queues a separate job for each recipient.
     *
     * @return array<mixed>
     */
    private static function ofNotification(SendQueuedNotifications $job): array
    {
        $notifiable = $job->notifiables->first();
        if (!($notifiable instanceof AnonymousNotifiable)) {
            return ['notifiable' => $notifiable] + self::ofObject($job->notification);
        }
        $addresses = [];
        foreach ($notifiable->routes as $route) {
            foreach (is_array($route) ? $route : [$route] as $key => $value) {
                $addresses[] = is_string($key) ? $key : $value; // A mail route can be [address => name].
            }
        }

        return ['notifiable' => $addresses] + self::ofObject($job->notification);
    }

    /** @return array<mixed> */
    private static function recipientsOf(object $mailable): array
    {
        if (!($mailable instanceof Mailable)) {
            return [];
        }
        $recipients = [];
        foreach (['to', 'cc', 'bcc'] as $field) {
            $recipients[$field] = array_column((array) $mailable->$field, 'address');
        }

        return array_filter($recipients);
    }

    /**
     * Returns the parameters that were passed to Artisan::queue(), with "force" for "--force".
     *
     * @return array<mixed>
     */
    private static function parametersOf(QueuedCommand $job): array
    {
        // The protected property `data` is [command, parameters].
        /** @var array{0?: string, 1?: array<mixed>} $call */
        $call = array_values((array) (get_mangled_object_vars($job)["\0*\0data"] ?? []));
        $parameters = [];
        foreach ($call[1] ?? [] as $name => $value) {
            $parameters[ltrim((string) $name, '-')] = $value;
        }

        return $parameters;
    }

    /** @return array<mixed> */
    public static function variablesOf(\Closure $closure): array
    {
        return (new \ReflectionFunction($closure))->getClosureUsedVariables();
    }

    /**
     * Returns the key of a model, the items of a collection, or null to omit the object. It avoids getKey(), which
     * would run accessors, and throws for a strict model that was selected without its key.
     */
    private static function toPlainValue(object $value): mixed
    {
        if ($value instanceof Model) {
            $key = $value->getKeyName();

            return is_string($key) ? $value->getAttributes()[$key] ?? null : null;
        }

        return $value instanceof Collection ? array_values($value->all()) : null;
    }

    /** @return array{array<string, mixed>, bool} the properties to omit, as keys, and serializesItself() */
    private static function inspectClass(object $object): array
    {
        $ignored = [...self::OPTIONS, ...self::ignoredOfTraits($object), ...self::ignoredOfParents($object)];

        return [array_flip($ignored), self::serializesItself($object)];
    }

    /**
     * Returns the properties of the framework's traits, such as Queueable. They are not the application's data.
     *
     * @return list<string>
     */
    public static function ignoredOfTraits(object $object): array
    {
        $names = [];
        /** @var class-string $trait */
        foreach (class_uses_recursive($object) as $trait) {
            if (str_starts_with($trait, 'Illuminate\\') || str_starts_with($trait, 'JobQueue\\')) {
                array_push($names, ...self::propertyNames($trait));
            }
        }

        return $names;
    }

    /**
     * Returns the inherited properties that belong to the framework, or that are not part of the payload.
     *
     * @return list<string>
     */
    private static function ignoredOfParents(object $object): array
    {
        $names = [];
        foreach (class_parents($object) as $parent) {
            if ($parent === Mailable::class || $parent === Notification::class) {
                array_push($names, ...self::propertyNames($parent));
            } elseif (self::usesSerializesModels($object)) {
                // That trait omits the private properties of parent classes.
                array_push($names, ...self::propertyNames($parent, \ReflectionProperty::IS_PRIVATE));
            }
        }

        return $names;
    }

    /**
     * @param class-string $class
     * @return list<string>
     */
    private static function propertyNames(string $class, ?int $filter = null): array
    {
        return array_column((new \ReflectionClass($class))->getProperties($filter), 'name');
    }

    /**
     * Whether the class has its own serialization method, which then selects the properties to show. The method from
     * SerializesModels does not count, because it is too slow to run a second time for each dispatch.
     */
    private static function serializesItself(object $object): bool
    {
        $hasMethod =
            method_exists($object, '__serialize') ||
            method_exists($object, '__sleep') ||
            $object instanceof \Serializable;

        return $hasMethod && !self::usesSerializesModels($object);
    }

    /** Whether __serialize() comes from the trait SerializesModels. Only its file tells that it was not overridden. */
    private static function usesSerializesModels(object $object): bool
    {
        return method_exists($object, '__serialize') &&
            (new \ReflectionMethod($object, '__serialize'))->getFileName() ===
                (new \ReflectionClass(SerializesModels::class))->getFileName();
    }
}
