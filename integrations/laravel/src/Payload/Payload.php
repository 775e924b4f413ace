<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Payload;

use Illuminate\Contracts\Queue\ShouldBeEncrypted;
use JobQueue\Internal\Arguments;
use JobQueue\Job as Native;
use JobQueue\JobInfo;
use JobQueue\Laravel\Job;

/**
 * Builds and reads the payload that jobqueue stores for a Laravel job. It is a map with these keys:
 *
 *     '$arguments'    the job's arguments by name, such as {"userId": 42}, which operators see and filter by
 *     'envelope'      Laravel's own payload, a JSON string
 *     'connection'    the connection of the dispatch, if `replaces` lists it. A failure is recorded under this name
 *                     by any worker, so that a release without this package can retry it.
 *
 * An envelope with confidential data is marked as sensitive, so that the dashboard and the command line do not show it.
 * An encrypted job is "hidden" as a whole: it has no arguments either.
 *
 * @internal
 * @phpstan-type Fields array{
 *     uuid: string,
 *     data: array{commandName?: string, command: string, ...},
 *     createdAt?: int,
 *     retryUntil?: int|float|string|null,
 *     tags?: list<string>,
 *     jobqueue?: array{delay?: int|float, context?: array<string, string>, ...<string, mixed>},
 *     jobqueueDeadId?: string,
 *     'illuminate:log:context'?: array{hidden?: array<string, string>},
 *     ...<string, mixed>
 * }
 */
final class Payload
{
    /**
     * The field of a decoded envelope that has the job's named arguments, or false if they are hidden. Queue::message()
     * fills it in before it calls build(). It is also saved in failed_jobs, so that a retry keeps the arguments.
     */
    public const ARGUMENTS_FIELD = 'jobqueueArguments';

    /** @var array<string, bool> by class name */
    private static array $confidentialClasses = [];

    /**
     * @param Fields|null $fields the decoded envelope
     * @return array{payload: array<string, mixed>, sensitive?: list<string>} arguments of JobQueue\Queue::push()
     */
    public static function build(string $envelope, mixed $fields): array
    {
        $isHidden = self::isHidden($fields);
        // A job is either an object, or has the form Queue::push('Class@method', $data).
        $isObjectJob = isset($fields['data']['commandName']);
        $arguments = match (true) {
            $isHidden => [],
            $isObjectJob => $fields[self::ARGUMENTS_FIELD] ?? [],
            ($fields['data'] ?? '') === '' => [],
            default => Arguments::of((array) $fields['data']),
        };
        $message = ['payload' => ['$arguments' => (object) $arguments, 'envelope' => $envelope]];

        $hiddenContext = $fields['illuminate:log:context']['hidden'] ?? [];
        $isConfidential =
            $isHidden ||
            ($hiddenContext && self::hasConfidentialContext($hiddenContext)) ||
            ($isObjectJob && self::hasConfidentialObject($fields['data']['command']));
        if ($isConfidential) {
            $message['sensitive'] = ['envelope'];
        }

        return $message;
    }

    /**
     * Whether the job with this decoded envelope is encrypted, or follows an encrypted job in a chain.
     *
     * @param Fields|null $fields
     */
    public static function isHidden(mixed $fields): bool
    {
        return ($fields[self::ARGUMENTS_FIELD] ?? null) === false || Job::isEncrypted($fields);
    }

    /** @return Fields|null null if there is no envelope, or it is not JSON */
    public static function decode(?string $envelope): mixed
    {
        /** @var Fields|null */
        return json_decode($envelope ?? '', true);
    }

    /** Returns Laravel's own payload, or null for a job that Laravel did not push. */
    public static function envelopeOf(Native|JobInfo|null $job): ?string
    {
        $envelope = is_array($job?->payload) ? $job->payload['envelope'] ?? null : null;
        if (!is_string($envelope)) {
            return null;
        }

        return self::isRerun($job) ? self::withOwnIdentity($envelope, $job->id) : $envelope;
    }

    /**
     * Encodes the payload of a row in failed_jobs. Laravel's redis driver would lose it without these two fields.
     *
     * @param array<mixed> $fields
     */
    public static function encodeFailed(array $fields, string $id): string
    {
        return json_encode($fields + ['id' => $id, 'attempts' => 0], JSON_UNESCAPED_UNICODE | JSON_THROW_ON_ERROR);
    }

    public static function connectionOf(Native|JobInfo $job): ?string
    {
        /** @var string|null */
        return is_array($job->payload) ? $job->payload['connection'] ?? null : null;
    }

    public static function isRerun(Native|JobInfo $job): bool
    {
        return isset($job->context['$rerun_of']);
    }

    /**
     * Removes the original job's ids from the envelope of a rerun. Laravel finds a job's row in failed_jobs and its
     * count of exceptions by the UUID, so the two jobs would otherwise share them.
     */
    private static function withOwnIdentity(string $envelope, string $id): string
    {
        $fields = json_decode($envelope);
        if (!($fields instanceof \stdClass)) {
            return $envelope;
        }
        $fields->uuid = $id;
        unset($fields->{Job::DEAD_ID_FIELD});

        return json_encode($fields, JSON_UNESCAPED_UNICODE | JSON_PRESERVE_ZERO_FRACTION | JSON_THROW_ON_ERROR);
    }

    /**
     * Whether the application has used Context::addHidden(). Laravel's own entries, such as the key of a unique lock,
     * are not secrets.
     *
     * @param array<string, string> $hiddenContext
     */
    private static function hasConfidentialContext(array $hiddenContext): bool
    {
        return (bool) preg_grep('/^(?!laravel_)/', array_keys($hiddenContext));
    }

    /**
     * Whether the serialized job contains an object that is confidential or asks for encryption. This covers the later
     * jobs of its chain, which exist only as serialized text, and which Laravel does not encrypt before their turn.
     */
    private static function hasConfidentialObject(string $command): bool
    {
        preg_match_all('/O:\d+:"\K[^"]+/', $command, $matches);
        foreach ($matches[0] as $class) {
            if (self::$confidentialClasses[$class] ?? self::inspectAndCacheClass($class)) {
                return true;
            }
        }

        // A single object, such as a queued listener, can also ask for encryption with this property.
        return str_contains($command, 'shouldBeEncrypted";b:1;');
    }

    /**
     * Whether the class asks for encryption, or its constructor has a #[\SensitiveParameter]. $class may be no class at
     * all, if it was found in a string that only looks serialized.
     */
    private static function inspectAndCacheClass(string $class): bool
    {
        if (!rescue(static fn() => class_exists($class), report: false)) {
            return false;
        }

        /** @var class-string $class */
        return self::$confidentialClasses[$class] =
            Arguments::isSensitiveClass($class) ||
            is_subclass_of($class, ShouldBeEncrypted::class) ||
            !empty(get_class_vars($class)['shouldBeEncrypted']);
    }
}
