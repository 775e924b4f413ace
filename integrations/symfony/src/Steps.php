<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\InvalidStepValue;
use JobQueue\Job;
use JobQueue\NotFound;
use JobQueue\Step;
use JobQueue\Symfony\Steps\ChildStamp;
use JobQueue\Symfony\Steps\StepMiddleware;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Sender\SendersLocatorInterface;

/**
 * Durable steps for message handlers, and signals for any code. Inject this service by its class name.
 *
 * All methods except signal() act on the message that a worker is handling, and throw LogicException if it did not come from a
 * jobqueue transport. JobQueue\Job documents the methods of the same names.
 */
final class Steps
{
    /** @internal */
    public function __construct(
        private readonly StepMiddleware $current,
        private readonly Transports $transports,
        private readonly MessageBusInterface $bus,
        private readonly SendersLocatorInterface $senders,
    ) {}

    /** Returns the message's job. Its `id` is the same in every run. Do not call its release(), delete() or fail(). */
    public function job(): Job
    {
        return $this->current->envelope?->last(JobStamp::class)->job ?? throw new LogicException(
            'Steps can only be used while a worker handles a message from a jobqueue transport. Route the message to such a transport.',
        );
    }

    /**
     * Runs the function, and stores and returns its result. Later runs return the stored result.
     *
     * @param (callable(): mixed)|(callable(Step): mixed) $function
     */
    public function step(string $name, callable $function): mixed
    {
        [$outer, $this->current->step] = [$this->current->step, $name];
        try {
            return $this->job()->step($name, $function);
        } catch (InvalidStepValue $e) {
            throw new UnrecoverableMessageHandlingException($e->getMessage(), previous: $e);
        } finally {
            $this->current->step = $outer;
        }
    }

    /** Suspends the message until $seconds after it first reached this step. */
    public function sleep(string $name, int|float $seconds): void
    {
        $this->job()->sleep($name, $seconds);
    }

    /** Suspends the message until it has a signal with this name, and returns the signal's value. */
    public function waitFor(string $name, int|float|null $timeout = null): mixed
    {
        return $this->job()->waitFor($name, $timeout);
    }

    /**
     * Sends a child message once, suspends this message until the child has ended, and returns the result of the child's handler.
     *
     * @param object $message a message or an envelope that is routed to one jobqueue transport of the same store
     */
    public function call(string $name, object $message): mixed
    {
        return $this->callAll($name, [$message])[0];
    }

    /**
     * Like call(), for children that run at the same time. Returns their results under the keys of $messages.
     *
     * @template TKey of array-key
     * @param iterable<TKey, object> $messages
     * @return array<TKey, mixed>
     */
    public function callAll(string $name, iterable $messages): array
    {
        $children = function () use ($name, $messages): \Generator {
            foreach ($messages as $key => $message) {
                yield $key => $this->childOf($name, Envelope::wrap($message));
            }
        };

        return $this->job()->callAll($name, $children());
    }

    /**
     * Sends a signal to a message, before or while its handler waits for it.
     *
     * @param string|Envelope $message the message's id, or the envelope that dispatch() returned
     * @throws NotFound no jobqueue transport has the message, for example because it has been handled
     */
    public function signal(string|Envelope $message, string $name, mixed $value = null): void
    {
        $id = $message instanceof Envelope ? $message->last(TransportMessageIdStamp::class)?->getId() : $message;
        if (! is_string($id)) {
            throw new InvalidArgumentException("Cannot send the signal \"$name\": the envelope was not sent to a jobqueue transport.");
        }
        foreach ($this->transports->onePerStore() as $transport) {
            try {
                $transport->signal($id, $name, $value);

                return;
            } catch (NotFound $error) {
                continue;
            }
        }

        throw $error ?? new LogicException('No transport has a DSN that starts with "jobqueue:".');
    }

    /** @return array<mixed> an item for Job::callAll() */
    private function childOf(string $name, Envelope $child): array
    {
        $parent = $this->current->envelope;
        assert($parent !== null);
        $bus = $child->last(BusNameStamp::class) ? [] : $parent->all(BusNameStamp::class);
        // The middleware adds the application's stamps, as for any dispatch. ChildMiddleware returns the envelope instead of sending it.
        $child = $this->bus->dispatch($child->with(new ChildStamp(), ...$bus));
        $names = array_map(strval(...), array_keys(iterator_to_array($this->senders->getSenders($child))));
        $transport = count($names) === 1 ? $this->transports->find($names[0]) : null;
        if ($transport?->storeKey !== Transport::stampOf($parent)->transport->storeKey) {
            throw new InvalidArgumentException(sprintf(
                'Step "%s": %s is routed to %s, but a child needs exactly one jobqueue transport with the same store as its parent.',
                $name,
                $child->getMessage()::class,
                $names ? '"' . implode('", "', $names) . '"' : 'no transport',
            ));
        }

        return $transport->describeChild($child);
    }
}
