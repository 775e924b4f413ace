<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Shared\UnstoredResult;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;

/**
 * Converts the result of Steps::step() or of a child message to and from the form in which it is stored.
 *
 * Scalars and arrays stay as they are, so that any language can read them. An object becomes [OBJECT => the output of
 * the transport's serializer], or [UNSTORED => the reason] if it cannot be serialized.
 *
 * @internal
 */
final class StepValues
{
    private const OBJECT = 'symfony:object';
    private const UNSTORED = 'symfony:unstored';

    /**
     * Wraps an application's array that has a key starting with "symfony:". Otherwise untrusted data could pose as an
     * OBJECT and be unserialized.
     */
    private const ESCAPED = 'symfony:array';

    /**
     * Classes that are never stored. The Serializer component would call their getters, which expose secrets in the
     * request's headers or the environment.
     */
    private const REFUSED = ['Symfony\Contracts\HttpClient\ResponseInterface', 'Symfony\Component\Process\Process'];

    public function __construct(private readonly SerializerInterface $serializer) {}

    /** Returns the form to store. It never throws, because that would repeat a step that has succeeded. */
    public function pack(mixed $value): mixed
    {
        if (is_array($value)) {
            $value = array_map($this->pack(...), $value);

            return preg_grep('/^symfony:/', array_keys($value)) ? [self::ESCAPED => $value] : $value;
        }
        if (is_resource($value) || array_filter(self::REFUSED, static fn(string $class) => $value instanceof $class)) {
            return [self::UNSTORED => get_debug_type($value) . ' cannot be serialized'];
        }
        try {
            return is_object($value)
                ? [
                    self::OBJECT => $this->serializer->encode(Envelope::wrap($value)),
                    'envelope' => $value instanceof Envelope,
                ]
                : $value;
        } catch (\Throwable $e) {
            return [self::UNSTORED => get_debug_type($value) . ": {$e->getMessage()}"];
        }
    }

    /** Reverses pack(). A value that was not stored becomes an UnstoredResult, which throws when it is used. */
    public function unpack(string $step, mixed $value): mixed
    {
        if (!is_array($value)) {
            return $value;
        }
        if (is_string($value[self::UNSTORED] ?? null)) {
            return new UnstoredResult($step, $value[self::UNSTORED]);
        }
        if (!isset($value[self::OBJECT])) {
            return array_map(fn($item) => $this->unpack($step, $item), (array) ($value[self::ESCAPED] ?? $value));
        }
        /** @var array{body: string, headers?: array<string, string>} $encoded */
        $encoded = $value[self::OBJECT];
        $envelope = $this->serializer->decode($encoded);
        // Since Symfony 8.1, a serializer returns its error as the message.
        $object = $envelope->getMessage();
        if ($object instanceof MessageDecodingFailedException) {
            throw $object;
        }

        return $value['envelope'] ? $envelope : $object;
    }
}
