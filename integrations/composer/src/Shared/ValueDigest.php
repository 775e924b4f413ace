<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

/**
 * Derives the key of a debounced job from its properties (rule A13). Equal values give the same digest in every
 * process.
 *
 * The output of serialize() would not do. It depends on the order of a map, on whether two equal objects are the same
 * instance, and on the setting serialize_precision.
 *
 * @internal
 */
final class ValueDigest
{
    /** Only an array that contains a reference to itself gets this deep. */
    private const MAX_ARRAY_DEPTH = 512;

    /**
     * The encoding of each object so far, so that none is visited twice.
     *
     * @var \SplObjectStorage<object, string>
     */
    private readonly \SplObjectStorage $objects;

    private int $objectDepth = 0;

    private function __construct(private readonly ?\Closure $identify)
    {
        $this->objects = new \SplObjectStorage();
    }

    /**
     * @param string $secret keeps those who see the digest from testing guesses of a hidden value
     * @param (\Closure(object): ?array<mixed>)|null $identify returns what stands for an object, such as a model's key,
     *     or null to use its properties
     */
    public static function of(mixed $value, #[\SensitiveParameter] string $secret, ?\Closure $identify = null): string
    {
        return substr(hash_hmac('sha256', (new self($identify))->encode($value), $secret), 0, 32);
    }

    /**
     * Returns what serialize() would store of an object. As there, the name of a private or protected property has the
     * prefix "\0Class\0" or "\0*\0".
     *
     * @return array<mixed>
     */
    public static function propertiesOf(object $object): array
    {
        if (method_exists($object, '__serialize')) {
            return (array) $object->__serialize();
        }
        if ($object instanceof \Serializable) {
            return [$object->serialize()];
        }
        if (!method_exists($object, '__sleep')) {
            return (array) $object;
        }
        $names = (array) $object->__sleep();
        $isStored = static fn(int|string $key) => in_array($key, $names, true) ||
            in_array(preg_replace('/^\0.*\0/s', '', (string) $key), $names, true);

        return array_filter((array) $object, $isStored, ARRAY_FILTER_USE_KEY);
    }

    private function encode(mixed $value, int $arrayDepth = 0): string
    {
        return match (true) {
            is_array($value) => $this->encodeArray($value, $arrayDepth),
            is_object($value) => $this->encodeObject($value),
            is_float($value) => 'd:' . pack('E', $value),
            default => serialize($value),
        };
    }

    /** @param array<mixed> $array */
    private function encodeArray(array $array, int $depth): string
    {
        if ($depth > self::MAX_ARRAY_DEPTH) {
            throw new \InvalidArgumentException(
                'Cannot debounce the job by its properties, because an array contains itself. Give the job a key.',
            );
        }
        ksort($array, SORT_STRING);
        $entries = '';
        foreach ($array as $key => $value) {
            $entries .= serialize($key) . $this->encode($value, $depth + 1);
        }

        return '[' . $entries . ']';
    }

    private function encodeObject(object $object): string
    {
        if (!isset($this->objects[$object])) {
            // Until the object is complete, this stands for it in the objects that refer back to it.
            $this->objects[$object] = 'r:' . $this->objectDepth++ . ';';
            $state = $this->identify?->__invoke($object) ?? self::stateOf($object);
            $this->objects[$object] = 'o:' . hash('sha256', $this->encode($state));
            $this->objectDepth--;
        }

        return $this->objects[$object];
    }

    /** @return array<mixed> */
    private static function stateOf(object $object): array
    {
        return match (true) {
            // Carbon also serializes settings, and an id that differs between instances.
            $object instanceof \DateTimeInterface => [\DateTimeInterface::class, $object->format('U.u e')],
            // A serializer that accepts a closure cannot store it, so it makes no difference to the job.
            $object instanceof \Closure => [\Closure::class],
            default => [$object::class, self::propertiesOf($object)],
        };
    }
}
