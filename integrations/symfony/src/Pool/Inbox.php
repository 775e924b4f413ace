<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Receiver\ReceiverInterface;

/**
 * Stands in for a transport in the Messenger worker that runs in a child process of jobqueue:work.
 *
 * Outcomes go to the real transport, except for a message whose retry could not be sent: the transport would delete the
 * only copy.
 *
 * @internal
 */
final class Inbox implements ReceiverInterface
{
    /** @var (\Closure(ReceiverInterface): iterable<Envelope>)|null supplies the next get(); null ends the turn */
    public ?\Closure $source = null;

    public function __construct(
        private readonly ReceiverInterface $transport,
        private readonly IsolatingDispatcher $events,
    ) {}

    public function get(int $fetchSize = 1, mixed ...$arguments): iterable
    {
        $source = $this->source ?? throw new EndOfTurn();
        $this->source = null;

        return $source($this->transport);
    }

    /** Needs the same check as reject(), because Symfony 8.1 also acknowledges a failed message that it retries. */
    public function ack(Envelope $envelope, mixed ...$arguments): void
    {
        if (!in_array($envelope->getMessage(), $this->events->unsentMessages, true)) {
            $this->transport->ack($envelope);
        }
    }

    public function reject(Envelope $envelope, mixed ...$arguments): void
    {
        if (!in_array($envelope->getMessage(), $this->events->unsentMessages, true)) {
            $this->transport->reject($envelope);
        }
    }
}
