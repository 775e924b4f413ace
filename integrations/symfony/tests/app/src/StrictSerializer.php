<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;

/** An application's own serializer, which throws its error as all serializers did before Symfony 8.1. */
final class StrictSerializer implements SerializerInterface
{
    public function encode(Envelope $envelope): array
    {
        return ['body' => $envelope->getMessage()->code];
    }

    public function decode(array $encodedEnvelope): Envelope
    {
        if (!class_exists(Run::class)) {
            throw new MessageDecodingFailedException('Unknown type of message.');
        }

        return new Envelope(new Run($encodedEnvelope['body']));
    }
}
