<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Queue\ShouldBeEncrypted;
use JobQueue\Internal\Arguments;
use JobQueue\Job as Native;
use JobQueue\JobInfo;

/**
 * Builds and reads the payload that the store has for a Laravel job:
 *
 *     $arguments    the named arguments, which operators see and select by
 *     envelope      Laravel's own payload, a JSON string
 *
 * An envelope with confidential data is marked as sensitive, so that the dashboard and the command line do not show it.
 * An encrypted job is "hidden" as a whole: it has no arguments either.
 *
 * @internal
 */
final class Payload
{
    /**
     * A field of the envelope with two uses. For a hidden job, it is false. For any other job, it is added when the job
     * fails and holds the named arguments, so that a retry from failed_jobs can restore them.
     */
    public const ARGUMENTS_FIELD = 'jobqueueArguments';

    /** @var array<string, bool> the results of isConfidentialClass() */
    private static array $confidentialClasses = [];

    /**
     * @param mixed $fields the decoded envelope
     * @return array<string, mixed> the arguments `payload` and `sensitive` of JobQueue\Queue::push()
     */
    public static function build(string $envelope, mixed $fields): array
    {
        $isHidden = self::isHidden($fields);
        $arguments = match (true) {
            $isHidden => [],
            isset($fields['data']['commandName']) => $fields[self::ARGUMENTS_FIELD] ?? [],
            // The remaining cases are jobs of the form Queue::push('Class@method', $data).
            ($fields['data'] ?? '') === '' => [],
            default => Arguments::of((array) $fields['data']),
        };
        $message = ['payload' => ['$arguments' => (object) $arguments, 'envelope' => $envelope]];
        if (
            $isHidden ||
            (!empty($fields['illuminate:log:context']['hidden']) && self::hasConfidentialContext($fields)) ||
            (isset($fields['data']['commandName']) && self::hasConfidentialObject($fields['data']['command']))
        ) {
            $message['sensitive'] = ['envelope'];
        }

        return $message;
    }

    /** Whether the job with this decoded envelope is encrypted, or follows an encrypted job in a chain. */
    public static function isHidden(mixed $fields): bool
    {
        return ($fields[self::ARGUMENTS_FIELD] ?? null) === false || Job::isEncrypted($fields);
    }

    /** Returns Laravel's own payload, or null for a job that Laravel did not push. */
    public static function envelopeOf(Native|JobInfo|null $job): ?string
    {
        $envelope = is_array($job?->payload) ? $job->payload['envelope'] ?? null : null;
        if (!is_string($envelope)) {
            return null;
        }
        // Laravel identifies a job's row in failed_jobs and its count of exceptions by the UUID, so a job that repeats
        // an earlier one needs its own.
        $fields = self::isRerun($job) ? json_decode($envelope) : null;
        if (is_object($fields)) {
            $fields->uuid = $job->id;
            unset($fields->{Job::DEAD_ID_FIELD});

            return json_encode($fields, JSON_UNESCAPED_UNICODE | JSON_PRESERVE_ZERO_FRACTION);
        }

        return $envelope;
    }

    /** Whether the job is a copy of an earlier one that an operator has asked to run again. */
    public static function isRerun(Native|JobInfo $job): bool
    {
        return isset($job->context['$rerun_of']);
    }

    /**
     * Whether the application has used Context::addHidden(). Laravel's own entries, such as the key of a unique lock,
     * are not secrets.
     */
    private static function hasConfidentialContext(array $fields): bool
    {
        return (bool) preg_grep('/^(?!laravel_)/', array_keys($fields['illuminate:log:context']['hidden']));
    }

    /**
     * Whether the serialized job contains an object that is confidential or asks for encryption. This covers the later
     * jobs of its chain, which exist only as serialized text, and which Laravel does not encrypt before their turn.
     */
    private static function hasConfidentialObject(string $command): bool
    {
        preg_match_all('/O:\d+:"\K[^"]+/', $command, $matches);
        foreach ($matches[0] as $class) {
            if (self::$confidentialClasses[$class] ?? self::isConfidentialClass($class)) {
                return true;
            }
        }

        return str_contains($command, 'shouldBeEncrypted";b:1;');
    }

    /**
     * Whether the class asks for encryption, or its constructor has a #[\SensitiveParameter]. $class may be no class at
     * all, if it was found in a string that only looks serialized.
     */
    private static function isConfidentialClass(string $class): bool
    {
        if (!rescue(static fn() => class_exists($class), report: false)) {
            return false;
        }

        return self::$confidentialClasses[$class] =
            Arguments::isSensitiveClass($class) ||
            is_subclass_of($class, ShouldBeEncrypted::class) ||
            !empty(get_class_vars($class)['shouldBeEncrypted']);
    }
}
