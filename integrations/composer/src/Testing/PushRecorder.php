<?php

// SPDX-License-Identifier: MIT

declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\AsJob;
use JobQueue\BigInt;
use JobQueue\Bytes;
use JobQueue\JobInfo;
use JobQueue\MissingExtension;
use JobQueue\PayloadValue;
use JobQueue\Queue;
use JobQueue\Secret;
use JobQueue\State;
use PHPUnit\Framework\Assert;

/**
 * Lets the assertions of InteractsWithJobs work without the extension.
 *
 * polyfill-types.php then declares the extension's classes, whose methods all call __invoke() here. It keeps pushed
 * jobs in an array. If an answer would depend on the rules of a real queue, such as unique keys, it skips the test.
 *
 * @internal
 */
final class PushRecorder
{
    /** The arguments of a push that are also properties of JobInfo, with their defaults. */
    private const PROPERTIES = [
        'queue' => 'default',
        'version' => 1,
        'priority' => 0,
        'unique' => null,
        'group' => null,
        'context' => [],
        'flowId' => null,
    ];

    /** @var array<JobInfo> by id */
    private array $jobs = [];

    /** @var \WeakMap<object, array{\PDO|callable, ?callable}> the arguments of using(), by the Queue it returned */
    private \WeakMap $connections;

    /** @var \WeakMap<JobInfo, array{string, mixed}> the name and value that a derived unique key would cover */
    private \WeakMap $keySources;

    public function __construct(private readonly RollbackDetector $rollbacks = new RollbackDetector())
    {
        $this->connections = new \WeakMap();
        $this->keySources = new \WeakMap();
    }

    /**
     * Imitates one call of the extension, such as Queue::push(), or skips the test if that is not possible.
     *
     * @param array<string, mixed> $arguments by parameter name
     */
    public function __invoke(?object $object, string $method, array $arguments): mixed
    {
        if ($object instanceof JobInfo) {
            self::skip('JobInfo::$' . implode(array_filter($arguments, is_string(...))));
        }
        $queue = $object instanceof Queue ? $object : self::skip("$method()");

        return match (explode('::', $method)[1]) {
            // `options` holds the named arguments that push() collects in ...$options.
            'push' => $this->push($queue, $arguments + (array) $arguments['options']),
            'pushMany' => $this->pushMany($queue, $arguments),
            'batch', 'chain', 'graph' => $this->createFlow($queue, $arguments),
            'using' => $this->using($arguments),
            'find' => array_values(array_filter($this->jobs(), fn($job) => $job->id === $arguments['id']))[0] ?? null,
            'migrate' => null,
            default => self::skip("$method()"),
        };
    }

    /** Makes $recorder receive the calls of the extension's classes. With null, those calls throw again. */
    public static function install(?self $recorder): void
    {
        // @phpstan-ignore-next-line because only polyfill-types.php declares this class
        MissingExtension::$handler = $recorder ? $recorder(...) : null;
    }

    public static function skip(string $subject): never
    {
        Assert::markTestSkipped("$subject needs the PHP extension jobqueue, which is not loaded.");
    }

    /** @return array<JobInfo> the jobs that were not rolled back, in push order */
    public function jobs(): array
    {
        $this->rollbacks->check();

        return $this->jobs;
    }

    /** Returns a job object or a value as JobInfo::$payload has it. */
    public static function payloadOf(mixed $value): mixed
    {
        return match (true) {
            is_array($value), $value instanceof \stdClass => array_map(self::payloadOf(...), (array) $value),
            !is_object($value) => $value,
            $value instanceof PayloadValue => self::payloadOf($value->toPayload()),
            $value instanceof \BackedEnum => $value->value,
            $value instanceof \UnitEnum => $value->name,
            $value instanceof \DateTimeInterface => \DateTimeImmutable::createFromInterface($value),
            $value instanceof BigInt => filter_var($value->value, FILTER_VALIDATE_INT, FILTER_NULL_ON_FAILURE) ??
                $value,
            $value instanceof Bytes, $value instanceof Secret => (string) $value,
            default => self::constructorArguments($value),
        };
    }

    /**
     * Returns the value of each constructor parameter, read from the property of the same name.
     *
     * @return array<string, mixed>
     */
    private static function constructorArguments(object $object): array
    {
        $arguments = [];
        foreach ((new \ReflectionObject($object))->getConstructor()?->getParameters() ?? [] as $parameter) {
            $property = $parameter->getDeclaringClass()?->getProperty($parameter->name);
            $arguments[$parameter->name] = self::payloadOf($property?->getValue($object));
        }

        return $arguments;
    }

    /**
     * Returns a new Queue whose pushes are forgotten if the given connection rolls back.
     *
     * @param array<string, mixed> $arguments
     */
    private function using(array $arguments): Queue
    {
        /** @var array{connection: \PDO|callable, inTransaction: ?callable} $arguments */
        $bound = new Queue();
        $this->connections[$bound] = [$arguments['connection'], $arguments['inTransaction']];

        return $bound;
    }

    /** @param array<string, mixed> $arguments */
    private function createFlow(Queue $queue, array $arguments): string
    {
        $id = is_string($arguments['id']) ? $arguments['id'] : bin2hex(random_bytes(16));
        if (in_array($id, array_column($this->jobs(), 'flowId'), true)) {
            self::skip('A repeated flow id');
        }
        $this->pushMany($queue, $arguments, $id);

        return $id;
    }

    /**
     * @param array<string, mixed> $arguments
     * @return list<string>
     */
    private function pushMany(Queue $queue, array $arguments, ?string $flowId = null): array
    {
        /** @var array{jobs: iterable<mixed>, onChunk?: ?callable} $arguments */
        $ids = [];
        foreach ($arguments['jobs'] as $item) {
            // An item is a job, or [job, payload, option => value, ...].
            $item = is_array($item) ? $item : [$item];
            $ids[] = $this->push(
                $queue,
                ['job' => $item[0], 'payload' => $item[1] ?? null, 'flowId' => $flowId] + $item,
            );
        }
        if (!isset($arguments['onChunk'])) {
            return $ids;
        }
        $arguments['onChunk']($ids);

        // As in Queue::pushMany(), the ids go only to the callback.
        return [];
    }

    /** @param array<mixed> $arguments */
    private function push(Queue $queue, array $arguments): string
    {
        $withoutNulls = static fn(array $values) => array_filter($values, static fn($value) => $value !== null);
        $arguments = $withoutNulls($arguments);
        $attribute = is_object($arguments['job']) ? self::attributeOf($arguments['job']) : null;
        $derived = $attribute ? self::derivedProperties($attribute, $arguments) : [];
        if ($attribute) {
            $arguments += $withoutNulls(self::declaredBy($attribute, self::constructorArguments($arguments['job'])));
        }
        $job = self::createJobInfo($arguments, $derived);
        if (isset($arguments['guard'])) {
            self::skip('A guard');
        }
        if ($attribute && in_array('unique', $derived, true)) {
            $payload = (array) $job->payload;
            $this->keySources[$job] = [
                $job->name,
                $attribute->unique ? $payload[$attribute->unique] ?? null : $payload,
            ];
        }
        if (isset($arguments['id']) || isset($arguments['unique']) || isset($this->keySources[$job])) {
            $this->skipTestIfDuplicate($job);
        }
        if (isset($this->connections[$queue])) {
            [$connection, $inTransaction] = $this->connections[$queue];
            $this->rollbacks->watch($connection, $inTransaction, function () use ($job): void {
                unset($this->jobs[$job->id]);
            });
        }
        $this->jobs[$job->id] = $job;

        return $job->id;
    }

    private function skipTestIfDuplicate(JobInfo $job): void
    {
        foreach ($this->jobs() as $other) {
            if ($other->id === $job->id || $this->mayShareKey($job, $other)) {
                self::skip('A repeated id or unique key');
            }
        }
    }

    private function mayShareKey(JobInfo $a, JobInfo $b): bool
    {
        [$sourceA, $sourceB] = [$this->keySources[$a] ?? null, $this->keySources[$b] ?? null];

        return match (true) {
            // Like a key, == ignores the order of a map.
            $sourceA && $sourceB => $sourceA == $sourceB,
            $sourceA !== null => str_starts_with($b->unique ?? '', "$a->name:"),
            $sourceB !== null => $this->mayShareKey($b, $a),
            default => $a->unique !== null && $a->unique === $b->unique,
        };
    }

    private static function attributeOf(object $job): AsJob
    {
        return ((new \ReflectionObject($job))->getAttributes(AsJob::class)[0] ?? null)?->newInstance() ??
            throw new \ValueError('class ' . $job::class . ' lacks the attribute #[JobQueue\AsJob]');
    }

    /**
     * Returns the properties of JobInfo that only the library can fill, because it derives them from the arguments.
     *
     * @param array<mixed> $push the push's own arguments, which replace the attribute's
     * @return list<string>
     */
    private static function derivedProperties(AsJob $attribute, array $push): array
    {
        $isDerived = [
            'unique' => !isset($push['unique']) && ($attribute->unique !== null || $attribute->debounce !== null),
            'group' => !isset($push['group']) && $attribute->group !== null,
            'options' => !isset($push['tags']) && str_contains(implode($attribute->tags ?? []), '{'),
        ];

        return array_keys(array_filter($isDerived));
    }

    /**
     * @param array<string, mixed> $payload
     * @return array<string, mixed> the name, payload and push options of a job object
     */
    private static function declaredBy(AsJob $attribute, array $payload): array
    {
        return [
            'name' => $attribute->name,
            'payload' => $payload,
            'queue' => $attribute->queue,
            'version' => $attribute->version,
            'priority' => $attribute->priority,
            'delay' => $attribute->debounce ?? $attribute->delay,
            'expires' => $attribute->expires,
            'track' => $attribute->track,
            'tags' => $attribute->tags ?: null,
            'cost' => is_string($attribute->cost) ? $payload[$attribute->cost] ?? null : $attribute->cost,
        ];
    }

    /**
     * Builds the JobInfo that a real queue would return after a push with these arguments.
     *
     * @param array<mixed> $push
     * @param list<string> $derived the properties whose values are unknown
     */
    private static function createJobInfo(array $push, array $derived): JobInfo
    {
        /** @var array{job: mixed, name?: string, id?: string, payload?: mixed, tags?: string|list<string>,
         *     delay?: \DateInterval|int|float, at?: \DateTimeInterface} $push */
        $now = new \DateTimeImmutable();
        $delay = $push['delay'] ?? 0;
        $readyAt =
            $push['at'] ??
            ($delay instanceof \DateInterval ? $now->add($delay) : $now->modify(sprintf('+%d msec', $delay * 1000)));
        $values = [
            'id' => $push['id'] ?? bin2hex(random_bytes(16)),
            'name' => $push['name'] ?? $push['job'],
            'payload' => self::payloadOf($push['payload'] ?? null),
            'state' => $readyAt > $now ? State::Delayed : State::Ready,
            'enqueuedAt' => $now,
            'availableAt' => self::payloadOf($readyAt), // makes the date immutable
            'attempt' => 1,
            'history' => [],
        ];
        $givenProperties = array_intersect_key($push, self::PROPERTIES);
        $values += $givenProperties + self::PROPERTIES;

        // The other arguments are options. The keys 0 and 1 are the job and the payload in an item of pushMany().
        $notOptions = [...array_keys($values), 0, 1, 'job', 'options', 'delay', 'at'];
        $values['options'] = array_diff_key($push, array_flip($notOptions));
        if (isset($push['tags'])) {
            $values['options']['tags'] = (array) $push['tags'];
        }

        // Properties that a push does not determine, such as counters, become null or 0.
        $class = new \ReflectionClass(JobInfo::class);
        $info = $class->newInstanceWithoutConstructor();
        foreach ($class->getProperties() as $property) {
            if (in_array($property->name, ['arguments', ...$derived], true)) {
                // Reading an unset property calls JobInfo::__get(), which skips the test.
                (function () use ($property): void {
                    unset($this->{$property->name});
                })->call($info);
                continue;
            }
            $property->setValue($info, $values[$property->name] ?? ($property->getType()?->allowsNull() ? null : 0));
        }

        return $info;
    }
}
