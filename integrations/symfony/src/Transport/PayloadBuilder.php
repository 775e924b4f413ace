<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Transport;

use JobQueue\Internal\Arguments;
use JobQueue\Shared\ValueDigest;
use Symfony\Component\DependencyInjection\Exception\ExceptionInterface as ContainerException;
use Symfony\Component\DependencyInjection\ParameterBag\ContainerBagInterface;
use Symfony\Component\Mailer\Messenger\SendEmailMessage;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;
use Symfony\Component\Messenger\Transport\Serialization\Serializer;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\Serialization\SigningSerializer;
use Symfony\Component\Mime\Address;
use Symfony\Component\Mime\Email;

/**
 * Builds the payload that is stored for a message. It is an array with these keys:
 *
 *     $arguments       a readable copy of the message's simple properties, for the dashboard and filters such as --arg
 *     body, headers    the output of the transport's serializer
 *
 * @internal
 */
final class PayloadBuilder
{
    /** The class of the serializer that determines the format of the body, if it is known. */
    private readonly ?string $format;

    /** @param string|null $signedClass the class that $serializer decorates, if it is a SigningSerializer */
    public function __construct(
        private readonly SerializerInterface $serializer,
        ?string $signedClass,
        private readonly ?ContainerBagInterface $parameters,
    ) {
        $this->format = $serializer instanceof SigningSerializer ? $signedClass : $serializer::class;
    }

    /** @return array<string, mixed> */
    public function build(Envelope $envelope): array
    {
        $encoded = $this->serializer->encode($envelope);
        $message = $envelope->getMessage();
        $arguments = match (true) {
            // The application's own serializer may encrypt the message, so no property is copied in plain text.
            $this->format !== PhpSerializer::class && $this->format !== Serializer::class => [],
            self::isUndecoded($envelope) => [],
            $message::class === SendEmailMessage::class => self::recipientsOf($message),
            $this->format === PhpSerializer::class => Arguments::of($message),
            default => self::argumentsOfJson($encoded['body'], $message),
        };

        return [
            '$arguments' => (object) $arguments,
            'body' => $encoded['body'],
            'headers' => $encoded['headers'] ?? [],
        ];
    }

    /** Returns a digest of all of the message's properties, also of those that are hidden from operators. */
    public function digest(object $message): string
    {
        try {
            $secret = $this->parameters?->get('kernel.secret');
        } catch (ContainerException) {
            $secret = null; // Since Symfony 7.2, an application needs no secret.
        }

        return ValueDigest::of($message, is_string($secret) ? $secret : '');
    }

    /**
     * Returns the push option that hides the serialized message from operators, if the message or a stored stamp has a
     * #[\SensitiveParameter]. A message that could not be decoded may have one too.
     *
     * @return array{sensitive?: list<string>}
     */
    public static function options(Envelope $envelope): array
    {
        $stored = [$envelope->getMessage()];
        foreach ($envelope->all() as $stamps) {
            if (!($stamps[0] instanceof NonSendableStampInterface)) {
                $stored[] = $stamps;
            }
        }

        return self::isUndecoded($envelope) || Arguments::containsSensitive($stored)
            ? ['sensitive' => ['body', 'headers']]
            : [];
    }

    /** Whether the envelope holds the serializer's error in place of the message, as it can since Symfony 8.1. */
    public static function isUndecoded(Envelope $envelope): bool
    {
        return $envelope->getMessage() instanceof MessageDecodingFailedException;
    }

    /**
     * Returns the arguments of a message that is serialized as JSON. They come from the body, because normalizers may
     * have omitted or encrypted properties.
     *
     * @return array<mixed>
     */
    private static function argumentsOfJson(string $body, object $message): array
    {
        $arguments = Arguments::of((array) json_decode($body, true));

        // The JSON does not show which properties are sensitive. Arguments::of() omits those when it reads the object.
        return Arguments::containsSensitive($message)
            ? self::intersectKeys($arguments, Arguments::of($message, asSerialized: false))
            : $arguments;
    }

    /**
     * Like array_intersect_key(), but also for nested arrays.
     *
     * @param array<mixed> $values
     * @param array<mixed> $allowed
     * @return array<mixed>
     */
    private static function intersectKeys(array $values, array $allowed): array
    {
        $kept = array_intersect_key($values, $allowed);
        foreach (array_filter($kept, is_array(...)) as $key => $nested) {
            $kept[$key] = self::intersectKeys($nested, is_array($allowed[$key]) ? $allowed[$key] : []);
        }

        return $kept;
    }

    /** @return array<mixed> */
    private static function recipientsOf(SendEmailMessage $message): array
    {
        $email = $message->getMessage();
        $fields =
            $email instanceof Email
                ? ['to' => $email->getTo(), 'cc' => $email->getCc(), 'bcc' => $email->getBcc()]
                : ['to' => $message->getEnvelope()?->getRecipients()];

        return Arguments::of(
            array_filter($fields),
            convert: static fn(object $address) => $address instanceof Address ? $address->getAddress() : null,
        );
    }
}
