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

    public function __construct(private readonly RollbackDetector $rollbacks = new RollbackDetector())
    {
        $this->connections = new \WeakMap();
    }

    /**
     * Imitates one call of the extension, such as Queue::push(), or skips the test if that is not possible.
     *
     * @param array<string, mixed> $arguments by parameter name
     */
    public function __invoke(?object $object, string $method, array $arguments): mixed
    {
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
        if (is_object($arguments['job'])) {
            $arguments += $withoutNulls(self::declaredBy($arguments['job']));
        }
        $job = self::createJobInfo($arguments);
        if (isset($arguments['guard'])) {
            self::skip('A guard');
        }
        if (isset($arguments['id']) || $job->unique !== null) {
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
            if ($other->id === $job->id || ($job->unique !== null && $other->unique === $job->unique)) {
                self::skip('A repeated id or unique key');
            }
        }
    }

    /** @return array<string, mixed> the name, payload and push options of a job object */
    private static function declaredBy(object $job): array
    {
        $attribute =
            ((new \ReflectionObject($job))->getAttributes(AsJob::class)[0] ?? null)?->newInstance() ??
            throw new \ValueError('class ' . $job::class . ' lacks the attribute #[JobQueue\AsJob]');
        $payload = self::constructorArguments($job);
        // The attribute's `unique` and `group` each name a constructor argument. If that is $userId = 7 in the job
        // "sync", the unique key is "sync:7" and the group is "userId:7".
        $prefixedValue = static function (?string $prefix, ?string $argument) use ($payload): ?string {
            $value = $payload[$argument ?? ''] ?? null;

            return is_scalar($value) ? "$prefix:$value" : null;
        };
        $unique = $prefixedValue(prefix: $attribute->name, argument: $attribute->unique);
        if ($attribute->debounce !== null) {
            // The extension's hash is a different one, but it is equal for the same jobs.
            $unique ??= "$attribute->name:" . md5(serialize($payload));
        }
        $tags = [];
        foreach ($attribute->tags ?? [] as $tag) {
            preg_match_all('/\{([^}]*)\}/', $tag, $matches);
            $values = array_map(static fn(string $name) => $payload[$name] ?? null, $matches[1]);
            if (array_filter($values, is_scalar(...)) === $values) {
                $tags[] = strtr($tag, array_combine($matches[0], $values));
            }
        }

        return [
            'name' => $attribute->name,
            'payload' => $payload,
            'queue' => $attribute->queue,
            'version' => $attribute->version,
            'priority' => $attribute->priority,
            'delay' => $attribute->debounce ?? $attribute->delay,
            'expires' => $attribute->expires,
            'track' => $attribute->track,
            'tags' => $tags ?: null,
            'cost' => is_string($attribute->cost) ? $payload[$attribute->cost] ?? null : $attribute->cost,
            'unique' => $unique,
            'group' => $prefixedValue(prefix: $attribute->group, argument: $attribute->group),
        ];
    }

    /**
     * Builds the JobInfo that a real queue would return after a push with these arguments.
     *
     * @param array<mixed> $push
     */
    private static function createJobInfo(array $push): JobInfo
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
            if ($property->name === 'arguments') {
                continue; // Only the library can compute them, so reading them throws.
            }
            $property->setValue($info, $values[$property->name] ?? ($property->getType()?->allowsNull() ? null : 0));
        }

        return $info;
    }
}
