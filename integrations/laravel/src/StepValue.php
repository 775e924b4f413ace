<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use GuzzleHttp\Psr7;
use Illuminate\Broadcasting\PendingBroadcast;
use Illuminate\Foundation\Bus\PendingDispatch;
use Illuminate\Http\Client\ConnectionException;
use Illuminate\Http\Client\RequestException;
use Illuminate\Http\Client\Response;
use Illuminate\Mail\SentMessage;
use Illuminate\Process\ProcessResult;
use Illuminate\Support\Collection;
use JobQueue\Laravel\Steps\EncryptedStep;
use JobQueue\Shared\UnstoredResult;

/**
 * Converts the result of a step or a child job to and from the form in which it is stored:
 *
 *     a scalar, or an array of them    the value itself, which stays readable
 *     a value with objects             [SERIALIZED => base64 of serialize()]
 *     a value that cannot be stored    [UNSTORED => the reason]
 *     any value of an encrypted job    [ENCRYPTED => ciphertext], see EncryptedStep
 *
 * A model is not loaded again: a later step may have changed or deleted it, and every run of the job must take the same
 * branches.
 *
 * @internal
 */
final class StepValue
{
    public const ENCRYPTED = 'laravel:encrypted';
    private const SERIALIZED = 'laravel:serialized';
    private const UNSTORED = 'laravel:unstored';

    /** The largest HTTP response body that is stored, because the total size of a job's step results is limited. */
    private const MAX_BODY_BYTES = 2 << 20;

    /**
     * An instance is a placeholder for an object that cannot be serialized, such as an HTTP response. It holds the
     * class and the constructor's arguments, from which restore() builds the object again. Stored results thus contain
     * the name of this class, which must not change.
     *
     * @param class-string $class
     * @param list<mixed> $arguments
     */
    private function __construct(private readonly string $class, private readonly array $arguments) {}

    /** Returns the form to store. It never throws, because that would fail a step whose work has succeeded. */
    public static function pack(mixed $result): mixed
    {
        try {
            $value = self::map($result, self::toSerializable(...));
            if (self::isPlain($value)) {
                return $value;
            }

            $serialized = serialize($value);
            // map() does not reach an HTTP response inside another object. It would be stored with the request's
            // credentials, and without its body.
            if (preg_match('/O:\d+:"GuzzleHttp.Psr7.(Request|Response|Stream)"/', $serialized)) {
                throw new \DomainException('an HTTP response can only be in an array or collection');
            }

            return [self::SERIALIZED => base64_encode($serialized)];
        } catch (\Throwable $e) {
            return [self::UNSTORED => get_debug_type($result) . ": {$e->getMessage()}"];
        }
    }

    /** Reverses pack(). Never pass it data from another source, because unserialize() can instantiate any class. */
    public static function unpack(string $step, mixed $stored): mixed
    {
        /** @var array<string> $markers */
        $markers = is_array($stored) ? $stored : [];

        return match (true) {
            isset($markers[self::ENCRYPTED]) => self::unpack($step, EncryptedStep::decrypt($stored)),
            isset($markers[self::SERIALIZED]) => self::map(
                unserialize(base64_decode($markers[self::SERIALIZED])),
                self::restore(...),
            ),
            isset($markers[self::UNSTORED]) => new UnstoredResult($step, $markers[self::UNSTORED]),
            default => $stored,
        };
    }

    /** Whether the value can be stored as it is: it has no objects, and no keys that look like the markers above. */
    private static function isPlain(mixed $value): bool
    {
        return is_array($value)
            ? collect($value)->every(
                fn($item, int|string $key) => !str_starts_with("$key", 'laravel:') && self::isPlain($item),
            )
            : !is_object($value);
    }

    private static function map(mixed $value, \Closure $convert): mixed
    {
        return match (true) {
            $value instanceof Collection => (clone $value)->transform(fn($item) => self::map($item, $convert)),
            is_array($value) => array_map(fn($item) => self::map($item, $convert), $value),
            default => $convert($value),
        };
    }

    /** Replaces the framework's objects that cannot be serialized, or that would include credentials. */
    private static function toSerializable(mixed $value): mixed
    {
        return match (true) {
            // A pending object sends when it is destroyed, and so would each restored copy.
            $value instanceof PendingDispatch, $value instanceof PendingBroadcast => null,
            $value instanceof SentMessage => null, // It holds its attachments.
            $value instanceof ProcessResult => new StoredProcessResult(
                $value->exitCode(),
                $value->output(),
                $value->errorOutput(),
            ),
            // Http::pool() returns its exceptions. The URL in a message may have a key in its query.
            $value instanceof ConnectionException => new self(ConnectionException::class, [
                preg_replace('/\?\S+/', '', $value->getMessage()),
            ]),
            $value instanceof RequestException => new self(RequestException::class, [
                self::toSerializable($value->response),
            ]),
            $value instanceof Response => new self(Response::class, [self::toSerializable($value->toPsrResponse())]),
            $value instanceof Psr7\Response => new self(Psr7\Response::class, [
                $value->getStatusCode(),
                $value->getHeaders(),
                $value->getBody()->isSeekable() && $value->getBody()->getSize() <= self::MAX_BODY_BYTES
                    ? (string) $value->getBody()
                    : throw new \LengthException('the body is streamed or larger than 2 MiB'),
                $value->getProtocolVersion(),
                $value->getReasonPhrase(),
            ]),
            is_resource($value) => throw new \DomainException('a resource cannot be serialized'),
            default => $value,
        };
    }

    private static function restore(mixed $value): mixed
    {
        return $value instanceof self ? new $value->class(...array_map(self::restore(...), $value->arguments)) : $value;
    }
}
