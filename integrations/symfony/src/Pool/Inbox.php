<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Symfony\Transport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Receiver\ReceiverInterface;

/**
 * Stands in for a transport in Messenger's worker. It returns the message that the pool has delivered instead of polling the store.
 *
 * @internal
 */
final class Inbox implements ReceiverInterface
{
    /** @var list<Envelope>|null the result of the next get(), or null to end the turn (see SteppedWorker) */
    public ?array $envelopes = null;

    public function __construct(private readonly Transport $transport, private readonly IsolatingDispatcher $events) {}

    /** @return list<Envelope> */
    public function get(): array
    {
        $envelopes = $this->envelopes ?? throw new EndOfTurn();
        $this->envelopes = null;

        return $envelopes;
    }

    public function ack(Envelope $envelope): void
    {
        $this->transport->ack($envelope);
    }

    public function reject(Envelope $envelope): void
    {
        if (! $this->events->retryError) {
            $this->transport->reject($envelope);
        }
    }
}
