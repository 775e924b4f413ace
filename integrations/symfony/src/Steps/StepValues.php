<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\InvalidStepValue;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;

/**
 * Stores the objects in the result of a step or child with a transport's serializer. Other values stay readable in any
 * language.
 *
 * @internal
 */
final class StepValues
{
    private const OBJECT = 'symfony:object';

    /** Marks an array of the application that has one of these two keys, so that outside data is never unserialized. */
    private const ESCAPED = 'symfony:array';

    public function __construct(private readonly SerializerInterface $serializer) {}

    /** @throws InvalidStepValue the serializer refuses an object */
    public function pack(mixed $value): mixed
    {
        if (is_array($value)) {
            $value = array_map($this->pack(...), $value);

            return isset($value[self::OBJECT]) || isset($value[self::ESCAPED]) ? [self::ESCAPED => $value] : $value;
        }
        try {
            return is_object($value)
                ? [
                    self::OBJECT => $this->serializer->encode(Envelope::wrap($value)),
                    'envelope' => $value instanceof Envelope,
                ]
                : $value;
        } catch (\Throwable $e) {
            throw new InvalidStepValue(
                sprintf('Cannot store a result of type %s: %s', get_debug_type($value), $e->getMessage()),
                0,
                $e,
            );
        }
    }

    public function unpack(mixed $value): mixed
    {
        if (!is_array($value)) {
            return $value;
        }
        if (!isset($value[self::OBJECT])) {
            return array_map($this->unpack(...), (array) ($value[self::ESCAPED] ?? $value));
        }
        /** @var array{body: string, headers?: array<string, string>} $encoded */
        $encoded = $value[self::OBJECT];
        $envelope = $this->serializer->decode($encoded);
        // Since Symfony 8.1, a serializer returns its error as the message.
        if (($object = $envelope->getMessage()) instanceof MessageDecodingFailedException) {
            throw $object;
        }

        return $value['envelope'] ? $envelope : $object;
    }
}
