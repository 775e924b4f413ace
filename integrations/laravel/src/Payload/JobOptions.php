<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Payload;

use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Bus\ChainedBatch;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Database\Eloquent\Collection as Models;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\CallQueuedClosure;
use Illuminate\Support\Str;
use JobQueue\JobStop;
use JobQueue\JobTimeout;
use JobQueue\Laravel\Attributes\Cost;
use JobQueue\Laravel\Attributes\Debounce;
use JobQueue\Laravel\Attributes\Priority;
use JobQueue\Laravel\Attributes\Unique;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Queue;

/**
 * Reads the options that an application declares on a job, listener, mailable, notification or broadcast event: its
 * priority, cost, group (such as a tenant, from `messageGroup`), tags, and the attributes Unique and Debounce. A job
 * with #[Priority(5)] that holds the model of user 42 gets these payload fields:
 *
 *     ['tags' => ['App\Models\User:42'], 'jobqueue' => ['priority' => 5]]
 *
 * @internal
 */
final class JobOptions
{
    /** The highest cost that the store accepts. */
    private const MAX_COST = 10 ** 12;

    /** @var array<string, array<string, object|false>> the results of findAttribute(), by class and attribute */
    private static array $attributes = [];

    /** The application's object. Laravel wraps anything but a job in a job of its own. */
    private readonly object $subject;

    /** @var list<mixed> what is passed to methods such as tags(): the event for a listener, and otherwise nothing */
    private readonly array $methodArguments;

    public function __construct(private readonly object $job, private readonly Store $store)
    {
        /** @var object $subject */
        $subject = match (true) {
            $job instanceof CallQueuedListener => (new \ReflectionClass($job->class))->newInstanceWithoutConstructor(),
            $job instanceof SendQueuedMailable => $job->mailable,
            $job instanceof SendQueuedNotifications => $job->notification,
            $job instanceof BroadcastEvent => $job->event,
            default => $job,
        };
        $this->subject = $subject;
        $this->methodArguments = $job instanceof CallQueuedListener ? array_values($job->data) : [];
    }

    /**
     * Returns the options as fields to add to Laravel's payload. Being there, they also apply when the job is retried
     * from failed_jobs. The field `tags` is the same as Horizon's.
     *
     * @return array{tags?: list<string>, jobqueue?: array<string, mixed>} `jobqueue` holds arguments of
     *     JobQueue\Queue::push()
     */
    public function payloadFields(): array
    {
        $group = self::text($this->job->messageGroup ?? $this->declared('messageGroup'));
        $options = [
            'group' => $group === '' ? null : $group,
            'priority' => $this->priority(),
            'cost' => $this->cost(),
            'context' => $this->canBeRerun() ? null : ['$no_rerun' => '1'],
            ...$this->deduplication($group),
        ];

        return array_filter([
            'tags' => $this->tags(),
            'jobqueue' => array_filter($options, fn($value) => $value !== null),
        ]);
    }

    /** A copy of the job would repeat the rest of its chain, count twice in its batch, or bypass its unique lock. */
    private function canBeRerun(): bool
    {
        return empty($this->job->chained) &&
            empty($this->job->batchId) &&
            !($this->job instanceof ChainedBatch) &&
            !($this->subject instanceof ShouldBeUnique);
    }

    private function priority(): ?int
    {
        $priority = $this->declared('queuePriority') ?? $this->attribute(Priority::class)?->priority;
        if ($priority !== null && !in_array($priority, range(0, 9), true)) {
            throw Settings::invalid('the priority of ' . $this->subject::class, $priority, 'an integer from 0 to 9');
        }

        return $priority;
    }

    /** A property or method named `cost` is not read, because it is likely to be a price. */
    private function cost(): ?int
    {
        $cost = $this->declared('queueCost') ?? $this->attribute(Cost::class)?->cost;
        if ($cost === null) {
            return null;
        }
        // A whole float is accepted, because ceil() and round() return one.
        $isWhole = is_int($cost) || (is_float($cost) && $cost === floor($cost));
        if (!$isWhole || $cost < 0 || $cost > self::MAX_COST) {
            throw Settings::invalid('the cost of ' . $this->subject::class, $cost, 'an integer from 0 to 10^12');
        }

        return (int) $cost;
    }

    /**
     * Returns the push options for the attribute Debounce or Unique. They do not apply if a batch, the rest of a chain
     * or a chain's catch() depends on the job, because dropping it would lose those too.
     *
     * @return array<string, mixed>
     */
    private function deduplication(string $group): array
    {
        if (!empty($this->job->batchId) || !empty($this->job->chained) || !empty($this->job->chainCatchCallbacks)) {
            return [];
        }
        $debounce = $this->attribute(Debounce::class);
        if ($debounce) {
            return [
                'unique' => $this->uniqueKey($group, fn() => DebounceId::of($this->job, $this->subject)),
                'onDuplicate' => 'replace',
                'delay' => $debounce->seconds,
                'maxWait' => $debounce->maxWait ?: null,
            ];
        }
        $unique = $this->attribute(Unique::class);

        return $unique
            ? ['unique' => $this->uniqueKey($group), 'uniqueScope' => $unique->untilProcessing ? 'until_started' : null]
            : [];
    }

    /** @param (\Closure(): string)|null $defaultId for a job without a uniqueId */
    private function uniqueKey(string $group, ?\Closure $defaultId = null): string
    {
        $uniqueId = fn() => self::text($this->declared('uniqueId') ?? $defaultId?->__invoke());

        return UniqueKey::of($this->job, $this->subject::class, $uniqueId, $group, $this->store);
    }

    /**
     * If the application declares no tags, each of the job's models becomes a tag, as in Horizon.
     *
     * @return list<string>
     */
    private function tags(): array
    {
        $events = array_filter($this->methodArguments, is_object(...));
        $tags = $this->applicationTags($events) ?: $this->models($events);

        return self::tagTexts([$this->batchTag(), ...$tags]);
    }

    /** Returns the tag by which the store and the dashboard link a job to its batch, or "" outside a batch. */
    private function batchTag(): string
    {
        $isBatchable = method_exists($this->job, 'withBatchId');
        /** @var string|null $batchId */
        $batchId = $isBatchable ? $this->job->batchId ?? null : null;

        return $batchId ? "batch:$batchId" : '';
    }

    /**
     * A model is skipped: its tags() may be a relation.
     *
     * @param array<object> $events
     * @return array<mixed>
     */
    private function applicationTags(array $events): array
    {
        $tags = $this->declaredTags($this->subject, $this->methodArguments);
        foreach ($events as $event) {
            if (!($event instanceof Model)) {
                array_push($tags, ...$this->declaredTags($event, []));
            }
        }

        return $tags;
    }

    /**
     * @param list<mixed> $arguments
     * @return list<mixed>
     */
    private function declaredTags(object $object, array $arguments): array
    {
        try {
            /** @var iterable<array-key, mixed> $tags collect() also accepts a single value */
            $tags =
                method_exists($object, 'tags') && $this->canCall($object, 'tags', $arguments)
                    ? $object->tags(...$arguments)
                    : [];

            return array_values(collect($tags)->all());
        } catch (JobTimeout | JobStop $e) {
            throw $e; // The worker is interrupting the job that makes this dispatch.
        } catch (\Throwable) {
            return []; // A broken tags() must not fail a dispatch that works with Laravel's own drivers.
        }
    }

    /**
     * @param array<object> $events
     * @return list<Model> the models in the subject, a listener's events and a notification's recipients
     */
    private function models(array $events): array
    {
        $holders = [$this->subject, ...$events];
        if ($this->job instanceof SendQueuedNotifications) {
            array_unshift($holders, $this->job); // Laravel's wrapper has the recipients.
        }

        $models = [];
        foreach ($holders as $holder) {
            $values = match (true) {
                $holder instanceof Model => [$holder],
                $holder instanceof CallQueuedClosure => JobArguments::variablesOf($holder->closure->getClosure()),
                default => get_mangled_object_vars($holder),
            };
            foreach ($values as $value) {
                foreach ($value instanceof Models ? $value->all() : [$value] as $item) {
                    if ($item instanceof Model) {
                        $models[] = $item;
                    }
                }
            }
        }

        return $models;
    }

    /**
     * Converts tags to strings that Laravel's JSON payload accepts. A label is not worth a failed dispatch.
     *
     * @param array<mixed> $tags
     * @return list<string>
     */
    public static function tagTexts(array $tags): array
    {
        $texts = [];
        foreach ($tags as $tag) {
            try {
                $text =
                    is_scalar($tag) || $tag instanceof \Stringable || $tag instanceof \UnitEnum
                        ? mb_scrub(self::text($tag), 'UTF-8')
                        : '';
            } catch (JobTimeout | JobStop $e) {
                throw $e; // As in declaredTags(), the interruption of a job must not be swallowed.
            } catch (\Throwable) {
                continue; // A model may have a composite key, or have been selected without its key.
            }
            if ($text !== '') {
                $texts[] = $text;
            }
        }

        return $texts;
    }

    /**
     * Whether the method is public and needs no more than these arguments. The application may have a method of this
     * name for another purpose.
     *
     * @param list<mixed> $arguments
     */
    private function canCall(object $object, string $name, array $arguments): bool
    {
        $method = new \ReflectionMethod($object, $name);

        return $method->isPublic() && $method->getNumberOfRequiredParameters() <= count($arguments);
    }

    /** The value of a public property, or else of a method, as Laravel reads `backoff`. */
    private function declared(string $name): mixed
    {
        return $this->subject->$name ??
            (method_exists($this->subject, $name) ? $this->subject->$name(...$this->methodArguments) : null);
    }

    /**
     * @template T of object
     * @param class-string<T> $name
     * @return T|null the attribute of the subject's class or its nearest ancestor
     */
    private function attribute(string $name): ?object
    {
        $attribute = self::$attributes[$this->subject::class][$name] ??= $this->findAttribute($name);

        /** @var T|null */
        return $attribute ?: null;
    }

    private function findAttribute(string $name): object|false
    {
        for ($class = new \ReflectionClass($this->subject); $class; $class = $class->getParentClass()) {
            $attributes = $class->getAttributes($name);
            if ($attributes) {
                return $attributes[0]->newInstance();
            }
        }

        return false;
    }

    public static function text(mixed $value): string
    {
        return match (true) {
            $value instanceof Model => $value::class . ':' . self::text($value->getKey()),
            $value instanceof \UnitEnum => Queue::nameOf($value),
            is_array($value) => json_encode($value, JSON_THROW_ON_ERROR),
            // @phpstan-ignore cast.string (any other object is an error)
            default => (string) $value,
        };
    }

    /**
     * Returns the id of the job's batch, if any. It is in the first tag, which is readable even in an encrypted job.
     */
    public static function batchIdOf(string $payload): ?string
    {
        $tag = Payload::decode($payload)['tags'][0] ?? '';

        return str_starts_with($tag, 'batch:') && Str::isUuid($id = Str::after($tag, 'batch:')) ? $id : null;
    }
}
