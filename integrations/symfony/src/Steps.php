<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\ChildFailed;
use JobQueue\Job;
use JobQueue\NotFound;
use JobQueue\Shared\InPlaceSteps;
use JobQueue\Shared\UndoStep;
use JobQueue\SignalTimedOut;
use JobQueue\Step;
use JobQueue\StepFailed;
use JobQueue\Symfony\Doctrine\StoreConnections;
use JobQueue\Symfony\Steps\ChildStamp;
use JobQueue\Symfony\Steps\StepMiddleware;
use JobQueue\Symfony\Steps\StepRetries;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Sender\SendersLocatorInterface;

/**
 * Durable steps for message handlers, and signals for any code. Inject this service by its class name.
 *
 * A step is a named part of a handler whose outcome is stored. Every run calls the handler from the top, and a step
 * that has finished returns its stored outcome. A step that has to wait suspends the message, which frees the worker.
 *
 *     $steps->step('charge', fn() => $shop->charge($id), undo: fn() => $shop->refund($id));
 *     $address = $steps->waitFor('address');          // until other code sends this "signal" with signal()
 *     $steps->call('ship', new Ship($id, $address));  // sends a "child" message, and waits for its result
 *
 * The "undo" reverses its step if the handler later gives up or the message is cancelled.
 *
 * All methods except signal() act on the message that a worker is handling, and throw LogicException if it did not come
 * from a jobqueue transport. JobQueue\Job documents the methods of the same names.
 *
 * Without a worker, as on sync://, steps run "in place": nothing is stored, functions and children are called
 * directly, sleeps return and waits time out. In the environments dev and test, the same applies to the workers of
 * other transports.
 */
final class Steps
{
    /**
     * @internal
     * @param StepMiddleware $current knows what is being handled: `envelope` is the worker's message from a jobqueue
     *     transport, and `innermostEnvelope` the one whose handler is running, which differs during a nested dispatch
     * @param \WeakMap<object, \stdClass> $inPlaceJobs by message, what job() returns when steps run in place
     */
    public function __construct(
        private readonly StepMiddleware $current,
        private readonly StepRetries $retries,
        private readonly Transports $transports,
        private readonly StoreConnections $connections,
        private readonly MessageBusInterface $bus,
        private readonly SendersLocatorInterface $senders,
        private readonly bool $isDevelopment,
        private readonly \WeakMap $inPlaceJobs = new \WeakMap(),
    ) {}

    /**
     * Returns the message's job. Its `id` is the same in every run. Do not call its release(), delete() or fail().
     *
     * @return Job in dev and test, a message that is handled in place gets an object with only a random `id`
     * @throws LogicException outside dev and test, if no worker has received the message from a jobqueue transport
     */
    public function job(): object
    {
        if ($this->isDevelopment && $this->runsInPlace()) {
            $message = $this->current->innermostEnvelope?->getMessage() ?? $this;

            // @phpstan-ignore return.type (only the extension can create a Job)
            return $this->inPlaceJobs[$message] ??= (object) ['id' => bin2hex(random_bytes(16))];
        }

        return $this->jobStamp()->job ?? throw new LogicException('The message is not reserved.');
    }

    // ---- steps and undos --------------------------------------------------------------------------------------------

    /**
     * Runs the function until it has succeeded once, and returns a copy of its result in this and every later run.
     *
     * @template T
     * @param (callable(): T)|(callable(Step): T) $function objects in its result go through the transport's serializer
     * @param int|null $tries 0 is unlimited, and null asks the transport's retry strategy
     * @param int|float|list<int|float>|null $backoff seconds before each retry; null asks the retry strategy
     * @param int|float|null $timeout seconds for each try under jobqueue:work; 0 is unlimited, null the message's
     * @param (callable(): mixed)|(callable(Step): mixed)|null $undo reverses the step if the handler gives up or the
     *     message is cancelled, even if $function has failed. It has the same options, but its own tries.
     * @return T
     * @throws StepFailed after the last try. Unless it is caught, it fails the message without a retry.
     */
    public function step(
        string $name,
        callable $function,
        ?int $tries = null,
        int|float|array|null $backoff = null,
        int|float|null $timeout = null,
        ?callable $undo = null,
    ): mixed {
        $call = self::withOptionalStepArgument($function);
        if ($this->runsInPlace()) {
            /** @var T */
            return $this->inPlaceSteps()->step($name, $call, $undo ? self::withOptionalStepArgument($undo) : null);
        }

        // pack() serializes the objects in a result so that it can be stored, and unpack() restores them.
        $serializer = $this->jobStamp()->transport->stepValues();
        $callAndPack = static fn(Step $step) => $serializer->pack($call($step));
        $unpack = static fn(mixed $result) => $serializer->unpack($name, $result);

        $hasBackoff = $backoff !== null;
        $run = $this->withRetryRules($callAndPack, $tries, $hasBackoff);
        $runUndo = $undo ? $this->withRetryRules($this->declareUndo($undo, $unpack), $tries, $hasBackoff) : null;
        // After a timeout or crash, there is no exception to ask Messenger's retry strategy about. The job then uses
        // these fixed values.
        [$defaultTries, $defaultBackoff] = $this->retries->forInterruptions($this->envelope());

        /** @var T */
        return $unpack(
            $this->job()->step(
                $name,
                $run,
                $tries ?? $defaultTries,
                $backoff ?? $defaultBackoff,
                $timeout,
                undo: $runUndo,
            ),
        );
    }

    /** Marks a point of no return: the steps so far are never undone. */
    public function commit(): void
    {
        if ($this->runsInPlace()) {
            $this->inPlaceSteps()->commit();
        } else {
            $this->job()->commit();
            $this->jobStamp()->hasUndos = false;
        }
    }

    /** Returns whether this run only replays the stored steps to reach the next undo. It is false without a worker. */
    public function isUndoing(): bool
    {
        return !$this->runsInPlace() && $this->job()->isUndoing();
    }

    /**
     * Gives up: the pending undos run, and then the message fails without a retry. It also works inside a step.
     *
     * @throws UnrecoverableMessageHandlingException to end the handler. Catching it does not change the outcome.
     */
    public function fail(string|\Throwable $reason): never
    {
        // The exception is remembered, so that it can be thrown again if the handler catches it and goes on.
        $runState = $this->runsInPlace() ? $this->inPlaceSteps() : $this->jobStamp();

        $runState->explicitFailure ??= is_string($reason)
            ? new UnrecoverableMessageHandlingException($reason)
            : new UnrecoverableMessageHandlingException($reason->getMessage(), (int) $reason->getCode(), $reason);

        throw $runState->explicitFailure;
    }

    // ---- waiting ----------------------------------------------------------------------------------------------------

    /** Suspends the message until $seconds after it first reached this step. */
    public function sleep(string $name, int|float $seconds): void
    {
        if (!$this->runsInPlace()) {
            $this->job()->sleep($name, $seconds);
        }
    }

    /**
     * Suspends the message until it has a signal with this name, and returns the signal's value.
     *
     * @throws SignalTimedOut after $timeout seconds. Unless it is caught, it fails the message without a retry.
     */
    public function waitFor(string $name, int|float|null $timeout = null): mixed
    {
        return $this->runsInPlace() ? throw self::timedOut($name) : $this->job()->waitFor($name, $timeout);
    }

    /**
     * Like waitFor(), for the first of several signals.
     *
     * @param non-empty-list<string> $names
     * @return array{string, mixed} the signal's name and value
     */
    public function waitForAny(array $names, int|float|null $timeout = null): array
    {
        return $this->runsInPlace() ? throw self::timedOut(...$names) : $this->job()->waitForAny($names, $timeout);
    }

    // ---- child messages ---------------------------------------------------------------------------------------------

    /**
     * Sends a child message once, suspends this message until the child has ended, and returns the result of the
     * child's handler.
     *
     * @param object $message a message or an envelope that is routed to one jobqueue transport of the same store
     * @param int|float|null $within seconds after which the child is cancelled and the call fails; null is no limit
     * @param (callable(): mixed)|(callable(Step): mixed)|null $undo as in step(), if the child has succeeded or has
     *     called commit()
     * @throws ChildFailed unless it is caught, it fails the message without a retry
     */
    public function call(string $name, object $message, int|float|null $within = null, ?callable $undo = null): mixed
    {
        // The undo gets the result of the only child, instead of the list that callAll() would give it.
        $undo = UndoStep::wrap($undo, static fn(array $results) => $results[0]);

        return $this->callAll($name, [$message], $within, $undo)[0];
    }

    /**
     * Like call(), for children that run at the same time. Returns their results under the keys of $messages.
     *
     * @template TKey of array-key
     * @param iterable<TKey, object> $messages
     * @param (callable(): mixed)|(callable(Step): mixed)|null $undo runs once if any child has succeeded;
     *     Step::$result has the results of those, by key
     * @return array<TKey, mixed>
     */
    public function callAll(
        string $name,
        iterable $messages,
        int|float|null $within = null,
        ?callable $undo = null,
    ): array {
        if ($this->runsInPlace()) {
            return $this->callInPlace($name, $messages, $undo);
        }
        // The generator notes each child's transport, whose serializer is needed to read that child's result.
        $transports = [];
        $children = function () use ($name, $messages, &$transports): \Generator {
            foreach ($messages as $key => $message) {
                [$transports[$key], $child] = $this->routeChild($name, Envelope::wrap($message));
                yield $key => $transports[$key]->describeChild($child);
            }
        };
        $unpack = static function (array $results) use ($name, &$transports): array {
            return self::unpackChildResults($name, $results, $transports);
        };
        $runUndo = $undo ? $this->withRetryRules($this->declareUndo($undo, $unpack)) : null;
        [$undoTries, $undoBackoff] = $undo ? $this->retries->forInterruptions($this->envelope()) : [null, null];
        try {
            return $unpack($this->job()->callAll($name, $children(), $within, $runUndo, $undoTries, $undoBackoff));
        } catch (ChildFailed $e) {
            $e->results = $unpack($e->results);

            throw $e;
        }
    }

    // ---- sending signals --------------------------------------------------------------------------------------------

    /**
     * Sends a signal to a message, before or while its handler waits for it. It follows the same rules for
     * Doctrine's transactions as sending a message.
     *
     * @param string|Envelope $message the message's id, or the envelope that dispatch() returned
     * @param string|null $key makes the signal idempotent: a repetition with the same key is ignored
     * @return bool false if the message has been handled, has failed for good or was cancelled. A signal that waits for
     *     a commit returns true.
     * @throws NotFound there is no key, and no jobqueue transport has the message
     */
    public function signal(string|Envelope $message, string $name, mixed $value = null, ?string $key = null): bool
    {
        $transports = array_filter(array_map($this->transports->find(...), $this->transports->names()));
        $id = $message instanceof Envelope ? $message->last(TransportMessageIdStamp::class)?->getId() : $message;
        // In development the message may have been handled in place, so that there is no job to signal.
        if ($this->isDevelopment && (!$transports || !is_string($id))) {
            return false;
        }
        if (!is_string($id)) {
            throw new InvalidArgumentException(
                "Cannot send the signal \"$name\": the envelope was not sent to a jobqueue transport.",
            );
        }

        $send = static fn(Transport $transport) => $transport->signal($id, $name, $value, $key);

        // The id does not tell which store (database) has the message, so each is tried. Some transports hold back what
        // they send until Doctrine commits. Those come last, because their answer may not be known yet.
        [$immediate, $deferred] = self::partitionStores($transports);
        $outcome = self::sendUntilAccepted($immediate, $send);
        // $outcome is true if the signal was accepted. Without a key, false means that the message has ended, and an
        // exception that it was not found. With a key, false can mean either, so the search must go on.
        $mayBeElsewhere = $key === null ? $outcome instanceof \Exception : $outcome !== true;
        if ($deferred && $mayBeElsewhere) {
            return $this->sendAfterCommit($deferred, $send);
        }

        return is_bool($outcome) ? $outcome : throw $outcome;
    }

    /**
     * Picks one transport for each store (database). A store waits for Doctrine's commit if any of its transports does.
     *
     * @param array<Transport> $transports
     * @return array{array<Transport>, array<Transport>} those that send at once, and those that wait for the commit
     */
    private static function partitionStores(array $transports): array
    {
        $immediate = $deferred = [];
        foreach ($transports as $transport) {
            if ($transport->waitsForCommit()) {
                $deferred[$transport->storeKey] = $transport;
            } else {
                $immediate[$transport->storeKey] = $transport;
            }
        }

        return [array_diff_key($immediate, $deferred), $deferred];
    }

    /**
     * Inside a transaction, returns true and sends the signal after the commit. Otherwise afterCommit() runs its
     * callback at once, and this returns whether a transport has accepted the signal.
     *
     * @param array<Transport> $transports
     */
    private function sendAfterCommit(array $transports, \Closure $send): bool
    {
        $accepted = true;
        $this->connections->afterCommit(static function () use ($transports, $send, &$accepted): void {
            $outcome = self::sendUntilAccepted($transports, $send);
            $accepted = is_bool($outcome) ? $outcome : throw $outcome;
        });

        return $accepted;
    }

    /**
     * Calls $send for each transport until one accepts the signal, and returns whether one did. If all throw NotFound,
     * or there is none, it returns an exception instead of throwing it, so that the caller can try other transports.
     *
     * @param array<Transport> $transports
     */
    private static function sendUntilAccepted(array $transports, \Closure $send): bool|\Exception
    {
        $wasRefused = false;
        $notFound = null;
        foreach ($transports as $transport) {
            try {
                if ($send($transport)) {
                    return true;
                }
                $wasRefused = true;
            } catch (NotFound $error) {
                $notFound ??= $error;
            }
        }
        if ($wasRefused) {
            return false;
        }

        return $notFound ?? new LogicException('No transport has a DSN that starts with "jobqueue:".');
    }

    // ---- wrappers for the application's functions -------------------------------------------------------------------

    /** Returns a closure that passes its Step on if $function has a required parameter. */
    private static function withOptionalStepArgument(callable $function): \Closure
    {
        $takesStep = (new \ReflectionFunction($function(...)))->getNumberOfRequiredParameters() > 0;

        return static fn(Step $step) => $takesStep ? $function($step) : $function();
    }

    /**
     * Returns $undo, wrapped to get the step's unserialized result. Also sets `hasUndos`, so that if the handler fails,
     * StepMiddleware asks the store whether the message was cancelled and must be undone.
     */
    private function declareUndo(callable $undo, \Closure $unpack): \Closure
    {
        $this->jobStamp()->hasUndos = true;

        return UndoStep::wrap($undo, $unpack);
    }

    /** Applies Messenger's retry rules to a step's function or undo. See StepRetries::decide(). */
    private function withRetryRules(\Closure $function, ?int $tries = null, bool $hasBackoff = false): \Closure
    {
        return function (Step $step) use ($function, $tries, $hasBackoff): mixed {
            $this->current->step = $step->name; // tells DeferredDispatchGuard that a step is running
            try {
                return $function($step);
            } catch (\Throwable $e) {
                // After fail(), the step must not be retried. This null is never stored as its result, because
                // StepMiddleware throws the exception of fail() again before that.
                if ($this->jobStamp()->explicitFailure) {
                    return null;
                }

                throw $this->retries->decide($this->envelope(), $step, $e, $tries, $hasBackoff);
            } finally {
                $this->current->step = null;
            }
        };
    }

    // ---- the current message ----------------------------------------------------------------------------------------

    /**
     * Returns the object that runs the current message's steps in place, or throws again what fail() has thrown. A
     * handler that is called without a bus gets a new object each time, because nothing would run its undos.
     */
    private function inPlaceSteps(): InPlaceSteps
    {
        $steps = $this->current->innermostEnvelope
            ? ($this->current->stepsWithoutJob ??= new InPlaceSteps())
            : new InPlaceSteps();

        return $steps->explicitFailure ? throw $steps->explicitFailure : $steps;
    }

    /** Whether steps are simply called, because no worker can store them. */
    private function runsInPlace(): bool
    {
        // In dev and test, a message from another transport, such as in-memory://, is no error.
        if ($this->isDevelopment && !$this->current->envelope) {
            return true;
        }
        // If a handler dispatches a message synchronously, that inner message has no worker, even if the outer one has.
        $envelope = $this->current->innermostEnvelope ?? $this->current->envelope;

        return !$envelope?->last(ConsumedByWorkerStamp::class);
    }

    /** Returns the stamp that holds the message's job, its transport and the state of this run. */
    private function jobStamp(): JobStamp
    {
        return Transport::stampOf($this->envelope());
    }

    private function envelope(): Envelope
    {
        return ($this->runsInPlace() ? null : $this->current->envelope) ??
            throw new LogicException(
                'The message has no job, because no worker received it from a jobqueue transport. ' .
                    'Route the message to such a transport.',
            );
    }

    private static function timedOut(string ...$names): SignalTimedOut
    {
        return new SignalTimedOut(
            'The wait for "' .
                implode('", "', $names) .
                '" timed out at once, because the message is handled without a jobqueue worker.',
        );
    }

    // ---- helpers for child messages ---------------------------------------------------------------------------------

    /**
     * Implements callAll() without a worker, by handling the children one after another in this process.
     *
     * @template TKey of array-key
     * @param iterable<TKey, object> $messages
     * @return array<TKey, mixed>
     */
    private function callInPlace(string $name, iterable $messages, ?callable $undo): array
    {
        $steps = $this->inPlaceSteps();
        $results = $errors = [];
        foreach ($messages as $key => $message) {
            $child = Envelope::wrap($message)->withoutAll(DispatchAfterCurrentBusStamp::class);
            // A ReceivedStamp makes the bus handle the message instead of sending it. It names the child's usual
            // transport, because a handler can be restricted to that one.
            $received = new ReceivedStamp($this->routesOf($child)[0] ?? 'sync');
            try {
                $results[$key] = Transport::resultOf($this->dispatchChild($child->with($received)));
            } catch (\Throwable $e) {
                $errors[$key] = $e->getMessage();
            }
        }
        $steps->finishCall($name, $results, $errors, $undo ? self::withOptionalStepArgument($undo) : null);

        return $results;
    }

    /**
     * @template TKey of array-key
     * @param array<TKey, mixed> $results
     * @param array<Transport> $transports those of the children, by key
     * @return array<TKey, mixed>
     */
    private static function unpackChildResults(string $name, array $results, array $transports): array
    {
        foreach ($results as $key => $result) {
            $results[$key] = $transports[$key]->stepValues()->unpack($name, $result);
        }

        return $results;
    }

    /** Dispatches the child on its parent's bus, unless it names another one. */
    private function dispatchChild(Envelope $child): Envelope
    {
        $bus = $child->last(BusNameStamp::class) ? null : $this->current->innermostEnvelope?->last(BusNameStamp::class);

        return $this->bus->dispatch($bus ? $child->with($bus) : $child);
    }

    /** @return list<string> transport names */
    private function routesOf(Envelope $child): array
    {
        return array_map(strval(...), array_keys(iterator_to_array($this->senders->getSenders($child))));
    }

    /**
     * Prepares a child without sending it. Throws unless it is routed to the store that holds its parent.
     *
     * @return array{Transport, Envelope} the child's transport, and the envelope to send
     */
    private function routeChild(string $name, Envelope $child): array
    {
        $parent = $this->envelope();
        // The middleware adds the application's stamps, as for any dispatch. ChildMiddleware returns the envelope
        // instead of sending it.
        $child = $this->dispatchChild($child->with(new ChildStamp()));
        $names = $this->routesOf($child);
        $transport = count($names) === 1 ? $this->transports->find($names[0]) : null;
        if ($transport?->storeKey !== Transport::stampOf($parent)->transport->storeKey) {
            throw new InvalidArgumentException(
                sprintf(
                    'Step "%s": %s is routed to %s, but a child needs exactly one jobqueue ' .
                        'transport with the same store as its parent.',
                    $name,
                    $child->getMessage()::class,
                    $names ? '"' . implode('", "', $names) . '"' : 'no transport',
                ),
            );
        }

        return [$transport, $child];
    }
}
