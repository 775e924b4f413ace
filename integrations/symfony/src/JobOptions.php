<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Secret;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Stamp\StampInterface;

/**
 * The options of a message's job, as an attribute of the message's class or as a stamp. Other kinds of transport ignore
 * it.
 *
 * In the attribute, "{name}" in a string stands for that property of the message:
 *
 *     #[JobOptions(group: 'shop:{shopId}')]
 *
 * Each option of a stamp overrides that of earlier stamps and of the attribute. Tags add up.
 */
#[\Attribute(\Attribute::TARGET_CLASS)]
final class JobOptions implements StampInterface
{
    /** @var array<class-string, array<class-string, self>> the results of attributesOf() */
    private static array $attributes = [];

    /**
     * @param int|null $priority 0 (the default) to 9; higher runs first within the transport
     * @param string|null $group the customer or resource that the message belongs to; groups take turns and can have
     *     limits
     * @param string|null $unique drops the message if one of the same class with this key is waiting or running
     * @param float|null $debounce seconds to wait. A later message of the same class and key replaces this one, and
     *     waits again. Without $unique, the key consists of all of the message's properties.
     * @param float|null $maxWait with $debounce: the longest wait in seconds since the first of the messages
     * @param list<string> $tags shown and searchable in the dashboard
     * @param int|float|string|null $cost how much of its transport's quota each attempt uses: a whole number from 0
     *     (the default) to 10^12, or in the attribute a property such as "{tokens}". The dispatch rejects a fraction.
     */
    public function __construct(
        public readonly ?int $priority = null,
        public readonly ?string $group = null,
        public readonly ?string $unique = null,
        public readonly ?float $debounce = null,
        public readonly ?float $maxWait = null,
        public readonly array $tags = [],
        public readonly int|float|string|null $cost = null,
    ) {
        if ($priority < 0 || $priority > 9) {
            throw new InvalidArgumentException("JobOptions: priority must be 0 to 9, got $priority.");
        }
        if ($debounce < 0 || $maxWait < 0) {
            throw new InvalidArgumentException(
                sprintf(
                    'JobOptions: debounce and maxWait must be at least 0 seconds, got %s.',
                    min($debounce ?? 0, $maxWait ?? 0),
                ),
            );
        }
    }

    /** @internal Combines the attributes of the message's class and of its parents with the stamps. */
    public static function of(Envelope $envelope): self
    {
        $message = $envelope->getMessage();
        $options = new self();
        self::$attributes[$message::class] ??= self::attributesOf($message);
        foreach (self::$attributes[$message::class] as $class => $attribute) {
            $options = $options->mergedWith(
                $attribute,
                static fn(string $text) => self::fillIn($text, $message, $class),
            );
        }
        foreach ($envelope->all(self::class) as $stamp) {
            $options = $options->mergedWith($stamp, strval(...)); // A stamp has no placeholders.
        }

        return $options;
    }

    /**
     * Returns the job's unique key, or null if the message is neither unique nor debounced. The key includes the class,
     * so that an invoice and an order with the same number do not collide.
     *
     * @internal
     * @param \Closure(): string $digest returns the digest of the message's properties
     */
    public function key(string $class, \Closure $digest): ?string
    {
        if ($this->unique === null && $this->debounce === null) {
            return null;
        }

        return "$class:" . ($this->unique ?? $digest());
    }

    /** @return array<class-string, self> by the interface or class that has the attribute, most specific last */
    private static function attributesOf(object $message): array
    {
        $attributes = [];
        $classes = [...class_implements($message), ...array_reverse(class_parents($message)), $message::class];
        foreach ($classes as $class) {
            foreach ((new \ReflectionClass($class))->getAttributes(self::class) as $attribute) {
                $attributes[$class] = $attribute->newInstance();
            }
        }

        return $attributes;
    }

    /** @param \Closure(string): string $expand fills in the placeholders in a string of $other */
    private function mergedWith(self $other, \Closure $expand): self
    {
        return new self(
            $other->priority ?? $this->priority,
            $other->group === null ? $this->group : $expand($other->group),
            $other->unique === null ? $this->unique : $expand($other->unique),
            $other->debounce ?? $this->debounce,
            $other->maxWait ?? $this->maxWait,
            array_values(array_unique([...$this->tags, ...array_map($expand, $other->tags)])),
            // The property is uninitialized in a stamp that was serialized before it existed.
            isset($other->cost) ? self::parseCost($expand((string) $other->cost)) : $this->cost,
        );
    }

    private static function parseCost(string $text): int
    {
        $cost = filter_var($text, FILTER_VALIDATE_INT, ['options' => ['min_range' => 0, 'max_range' => 10 ** 12]]);
        if ($cost === false) {
            throw new InvalidArgumentException("JobOptions: cost must be an integer from 0 to 10^12, got \"$text\".");
        }

        return $cost;
    }

    /** @param class-string $class the class with the attribute, whose properties may be private */
    private static function fillIn(string $text, object $message, string $class): string
    {
        return (string) preg_replace_callback(
            '/\{(\w+)\}/',
            static function (array $match) use ($text, $message, $class): string {
                $property = $match[1];
                $owner = property_exists($class, $property) ? $class : $message;
                if (!property_exists($owner, $property)) {
                    throw new InvalidArgumentException(
                        "JobOptions of $class: \"$text\" names the property \"$property\", which does not exist.",
                    );
                }
                $value = (new \ReflectionProperty($owner, $property))->getValue($message);

                return match (true) {
                    $value instanceof Secret => throw new InvalidArgumentException(
                        "JobOptions of $class: \"$text\" cannot use a Secret, whose ciphertext differs each time.",
                    ),
                    $value instanceof \BackedEnum => (string) $value->value,
                    is_scalar($value), $value instanceof \Stringable => (string) $value,
                    default => throw new InvalidArgumentException(
                        sprintf(
                            'JobOptions of %s: the property "%s" must be a scalar, a backed enum or Stringable, ' .
                                'got %s.',
                            $class,
                            $property,
                            get_debug_type($value),
                        ),
                    ),
                };
            },
            $text,
        );
    }
}
