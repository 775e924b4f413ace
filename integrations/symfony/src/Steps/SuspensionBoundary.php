<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Internal\JobInternals;
use JobQueue\InvalidSecret;
use JobQueue\Job;
use JobQueue\NotRetryable;
use JobQueue\StepException;
use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Middleware\StackMiddleware;

/**
 * Lets one handler of a message pause without affecting the middleware and the message's other handlers.
 *
 * With the service Steps, a handler can charge a card, sleep for a day and then ship an order. Steps::sleep()
 * "suspends" the handler: it unwinds the stack like an exception, but skips catch blocks, in which middleware restores
 * its state. This middleware therefore comes right before handle_message, and turns a suspension into a normal return.
 *
 * A step can have an "undo", such as a refund. This class starts the undos if the handler gives up, which means that it
 * calls Steps::fail() or does not catch the failure of a step.
 *
 * The handlers run in one of two ways:
 *
 * - If a worker has received the message as a job, callHandlersOneByOne() calls them.
 * - Any other message, as on sync://, has no job and cannot be suspended. callRemainingStack() calls its handlers.
 *
 * @internal
 */
final class SuspensionBoundary implements MiddlewareInterface
{
    public function __construct(private readonly CurrentMessage $current) {}

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        // A handler may dispatch another message synchronously, so the state of the outer message is restored below.
        $outerEnvelope = $this->current->innermostEnvelope;
        $this->current->innermostEnvelope = $envelope;
        $outerSteps = $this->current->stepsWithoutJob;
        $this->current->stepsWithoutJob = null;
        try {
            if ($stamp?->job && $this->isDispatchByWorker($stamp)) {
                // This takes handle_message off the stack, so the handlers are not called a second time below.
                $handleMessage = $stack->next();
                $envelope = self::callHandlersOneByOne($envelope, $handleMessage, $stamp, $stamp->job);
            }

            return $this->callRemainingStack($envelope, $stack);
        } finally {
            $this->current->innermostEnvelope = $outerEnvelope;
            $this->current->stepsWithoutJob = $outerSteps;
        }
    }

    /**
     * Whether this is the dispatch of the message that the worker has received ($current->envelope). It is false for a
     * dispatch from inside a handler, even if the handler dispatches its own envelope again.
     */
    private function isDispatchByWorker(JobStamp $stamp): bool
    {
        $isHandlerRunning = $stamp->handler !== null;

        return $stamp === $this->current->envelope?->last(JobStamp::class) && !$isHandlerRunning;
    }

    /**
     * Calls the rest of the stack. For a message without a job, that includes its handlers. Their steps are then kept
     * only in memory, in an object that the first step creates. No later run could undo them, so if a handler gives up,
     * its undos run here at once.
     */
    private function callRemainingStack(Envelope $envelope, StackInterface $stack): Envelope
    {
        try {
            $result = $stack->next()->handle($envelope, $stack);
            // Steps::fail() takes effect even if the handler has caught its exception.
            $explicitFailure = $this->current->stepsWithoutJob?->explicitFailure;

            return $explicitFailure ? throw new HandlerFailedException($envelope, [$explicitFailure]) : $result;
        } catch (HandlerFailedException $e) {
            $steps = $this->current->stepsWithoutJob;
            if ($steps && ($steps->explicitFailure || $e->getWrappedExceptions(StepException::class))) {
                $steps->undo();
            }

            throw $e;
        }
    }

    /**
     * Calls each handler until it returns, throws or is suspended. Returns the envelope with their HandledStamps.
     *
     * Only one handler of a message may use steps. Its first step puts the handler's name into $stamp->stepHandler.
     *
     * @throws HandlerFailedException with the errors of all handlers, as handle_message would
     */
    private static function callHandlersOneByOne(
        Envelope $envelope,
        MiddlewareInterface $handleMessage,
        JobStamp $stamp,
        Job $job,
    ): Envelope {
        $errors = [];
        do {
            // This makes HandlerTracker give handle_message only the next handler. The tracker puts that handler into
            // $stamp->handler, and the remaining ones into $stamp->nextHandlers.
            $stamp->takesOneHandler = true;
            try {
                // With an empty stack, handle_message returns here instead of calling the next middleware.
                $handle = static fn() => $handleMessage->handle($envelope, new StackMiddleware());
                $envelope = JobInternals::untilSuspended($job, $handle) ?? $envelope; // null if suspended
            } catch (HandlerFailedException $e) {
                $envelope = $e->getEnvelope();
                foreach ($e->getWrappedExceptions() as $handlerName => $error) {
                    $errors[$handlerName] = self::preventFutileRetry(
                        $error,
                        usesSteps: $handlerName === $stamp->stepHandler,
                    );
                }
            }
            // A handler that calls Steps::fail() counts as the one that uses steps, even if it has run no step.
            if ($stamp->explicitFailure) {
                $stamp->stepHandler ??= $stamp->handler?->getName();
            }
            $stamp->handler = null;
        } while ($stamp->nextHandlers);
        $errors = self::suspendIfGivenUp($stamp, $job, $errors);

        return $errors ? throw new HandlerFailedException($envelope, $errors) : $envelope;
    }

    /**
     * Wraps an error that would recur in every retry, so that Messenger does not retry it: the stored final failure of
     * a step, or a Secret that cannot be decrypted. Returns other errors unchanged.
     */
    private static function preventFutileRetry(\Throwable $error, bool $usesSteps): \Throwable
    {
        $isFinalStepError = $usesSteps && $error instanceof NotRetryable;
        if ($isFinalStepError || $error instanceof InvalidSecret) {
            return new UnrecoverableMessageHandlingException($error->getMessage(), (int) $error->getCode(), $error);
        }

        return $error;
    }

    /**
     * If the handler has given up and has steps to undo, suspends the job and withholds the handler's error. Later
     * runs perform the undos, and Messenger must not treat the message as failed until they have ended.
     *
     * @param array<\Throwable> $errors by handler
     * @return array<\Throwable> those that Messenger has to see in this run
     */
    private static function suspendIfGivenUp(JobStamp $stamp, Job $job, array $errors): array
    {
        $handlerName = (string) $stamp->stepHandler;
        $error = $stamp->explicitFailure ?? ($errors[$handlerName] ?? null);
        // preventFutileRetry() has wrapped the uncaught failure of a step.
        $cause = $error instanceof UnrecoverableMessageHandlingException ? $error->getPrevious() : null;
        $hasGivenUp = $stamp->explicitFailure || $cause instanceof StepException;
        if (!$error || !$hasGivenUp) {
            return $errors;
        }
        // If there is nothing to undo, the job is not suspended, and the error is put back as the first one.
        unset($errors[$handlerName]);
        $isSuspended = JobInternals::suspendToUndo($job, $cause ?? $error);

        return $isSuspended ? $errors : [$handlerName => $error] + $errors;
    }
}
