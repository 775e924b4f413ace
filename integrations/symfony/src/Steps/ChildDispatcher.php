<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\Transports;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Transport\Sender\SendersLocatorInterface;

/**
 * Passes child messages through the bus.
 *
 * @internal
 */
final class ChildDispatcher
{
    public function __construct(
        private readonly CurrentMessage $current,
        private readonly Transports $transports,
        private readonly MessageBusInterface $bus,
        private readonly SendersLocatorInterface $senders,
        private readonly InboxGuard $inboxGuard,
    ) {}

    /**
     * Prepares a child without sending it. Throws unless it is routed to the store that holds its parent.
     *
     * @return array{Transport, Envelope} the child's transport, and the envelope to send
     */
    public function route(string $stepName, Envelope $child): array
    {
        $parent = $this->current->jobEnvelope();
        $child = $this->dispatch($child->with(new ChildStamp()));
        $names = $this->routesOf($child);
        $transport = count($names) === 1 ? $this->transports->find($names[0]) : null;
        if ($transport?->storeKey !== Transport::stampOf($parent)->transport->storeKey) {
            throw new InvalidArgumentException(
                sprintf(
                    'Step "%s": %s is routed to %s, but a child needs exactly one jobqueue ' .
                        'transport with the same store as its parent.',
                    $stepName,
                    $child->getMessage()::class,
                    $names ? '"' . implode('", "', $names) . '"' : 'no transport',
                ),
            );
        }
        $this->inboxGuard->assertNoInbox($stepName, $child, $names[0]);

        return [$transport, $child];
    }

    /**
     * Handles the children one after another in this process, for a parent that no worker has received.
     *
     * @template TKey of array-key
     * @param iterable<TKey, object> $messages
     * @return array{array<TKey, mixed>, array<TKey, string>} the results, and the error messages of those that failed
     */
    public function handleNow(iterable $messages): array
    {
        $results = $errors = [];
        foreach ($messages as $key => $message) {
            $child = Envelope::wrap($message)->withoutAll(DispatchAfterCurrentBusStamp::class);
            // A ReceivedStamp makes the bus handle the message instead of sending it. It names the child's usual
            // transport, because a handler can be restricted to that one.
            $received = new ReceivedStamp($this->routesOf($child)[0] ?? 'sync');
            try {
                $results[$key] = ChildResult::of($this->dispatch($child->with($received)));
            } catch (\Throwable $e) {
                $errors[$key] = $e->getMessage();
            }
        }

        return [$results, $errors];
    }

    /** Dispatches the child on its parent's bus, unless it names another one. */
    private function dispatch(Envelope $child): Envelope
    {
        $bus = $child->last(BusNameStamp::class) ? null : $this->current->innermostEnvelope?->last(BusNameStamp::class);

        return $this->bus->dispatch($bus ? $child->with($bus) : $child);
    }

    /** @return list<string> transport names */
    private function routesOf(Envelope $child): array
    {
        return array_map(strval(...), array_keys(iterator_to_array($this->senders->getSenders($child))));
    }
}
