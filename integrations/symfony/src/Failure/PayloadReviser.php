<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\Symfony\JobOptions;
use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\PayloadBuilder;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SerializedMessageStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;

/**
 * Keeps the changes that a failed attempt has made to its message.
 *
 * A retry normally reuses the job's stored payload. But a handler may have modified the message, or a middleware may
 * have added a stamp. Messenger's own transports would pass that on to the retry, so the payload is then replaced.
 *
 * @internal
 */
final class PayloadReviser
{
    /** The stamps that differ between attempts but need not be stored, because each delivery adds them again. */
    private const ATTEMPT_STAMPS = [
        BusNameStamp::class,
        DelayStamp::class,
        ErrorDetailsStamp::class,
        HandledStamp::class,
        RedeliveryStamp::class,
        SerializedMessageStamp::class,
        TransportMessageIdStamp::class,
    ];

    public function __construct(
        private readonly SerializerInterface $serializer,
        private readonly PayloadBuilder $payloads,
    ) {}

    /** If $envelope differs from the $stored one, makes the job's next release() replace its payload and options. */
    public function reviseIfChanged(Job $job, Envelope $envelope, Envelope $stored): void
    {
        if ($this->canRebuild($envelope, $stored)) {
            return;
        }
        // Leave out the stamps that Messenger has added for retries. EarlierAttempts adds the job's failures to the
        // stored retry count, so storing the current count would count each failure twice.
        foreach ([DelayStamp::class, ErrorDetailsStamp::class, RedeliveryStamp::class] as $class) {
            $envelope = $envelope->withoutAll($class)->with(...$stored->all($class));
        }
        $old = JobOptions::of($stored);
        $new = JobOptions::of($envelope);
        $options = PayloadBuilder::options($envelope) + [
            'priority' => $new->priority,
            'cost' => $new->cost,
            // Null keeps the group. Setting it again would cost the job its place among messages that run in order.
            'group' => $new->group === $old->group ? null : $new->group,
            'tags' => [...$job->tags, ...$new->tags],
        ];
        $payload = $this->payloads->build($envelope);
        Transport::translateErrors(static fn() => JobInternals::revise($job, [$job->name, $payload] + $options));
    }

    /** Whether the next delivery would equal $envelope even if the job kept the $stored one. */
    private function canRebuild(Envelope $envelope, Envelope $stored): bool
    {
        $withoutAttemptStamps = fn(Envelope $whole) => $this->serializer->encode(
            array_reduce(
                self::ATTEMPT_STAMPS,
                static fn(Envelope $rest, string $class) => $rest->withoutAll($class),
                $whole,
            ),
        );

        return ProgressNote::canRestore($envelope, $stored) &&
            $withoutAttemptStamps($envelope) === $withoutAttemptStamps($stored);
    }
}
