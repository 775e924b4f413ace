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
use Symfony\Component\Messenger\Middleware\StackMiddleware;

/**
 * Calls the handlers of one received message one at a time, for SuspensionBoundary.
 *
 * Suppose that OrderPlaced has the handlers Fulfil and Notify. Fulfil uses the service Steps to charge a card, sleep
 * for a day and ship. Steps::sleep() "suspends" it by unwinding the stack, which would end Messenger's loop over the
 * handlers and skip Notify. This class therefore calls the middleware handle_message once per handler. HandlerTracker,
 * the bus's locator of handlers, supplies one each time, and keeps its position in the message's JobStamp:
 *
 *     call  handler  nextHandlers  outcome
 *     1     Fulfil   [Notify]      is suspended until tomorrow
 *     2     Notify   []            returns
 *
 * Only one handler may use steps, and Steps records its name in the stamp's `stepHandler`. That handler gives up if it
 * does not catch a step's failure, or if it calls Steps::fail(), which sets `explicitFailure`. Its completed steps are
 * then undone, here by a refund, before Messenger learns of the failure.
 *
 * @internal
 */
final class HandlerSequence
{
    /** @var array<\Throwable> the errors to report to Messenger, by the handler's name */
    private array $errors = [];

    public function __construct(
        private readonly MiddlewareInterface $handleMessage,
        private readonly JobStamp $stamp,
        private readonly Job $job,
    ) {}

    /**
     * Returns the envelope with the handlers' HandledStamps.
     *
     * @throws HandlerFailedException with the errors of all handlers, as handle_message would
     */
    public function run(Envelope $envelope): Envelope
    {
        do {
            $envelope = $this->callNextHandler($envelope);
        } while ($this->stamp->nextHandlers);

        $failure = $this->stamp->explicitFailure ?? $this->uncaughtStepFailure();
        if ($failure) {
            $this->undoStepsOrReport($failure);
        }

        return $this->errors ? throw new HandlerFailedException($envelope, $this->errors) : $envelope;
    }

    /** Runs one handler until it returns, throws or is suspended. */
    private function callNextHandler(Envelope $envelope): Envelope
    {
        // This makes HandlerTracker give handle_message only the next handler.
        $this->stamp->takesOneHandler = true;
        try {
            // With an empty stack, handle_message returns here instead of calling the next middleware.
            $handle = fn() => $this->handleMessage->handle($envelope, new StackMiddleware());
            $envelope = JobInternals::untilSuspended($this->job, $handle) ?? $envelope; // null if suspended
        } catch (HandlerFailedException $e) {
            $envelope = $e->getEnvelope();
            foreach ($e->getWrappedExceptions() as $handlerName => $error) {
                $usesSteps = $handlerName === $this->stamp->stepHandler;
                $this->errors[$handlerName] = self::preventFutileRetry($error, $usesSteps);
            }
        }

        // A handler that calls Steps::fail() counts as the one that uses steps, even if it has run no step.
        if ($this->stamp->explicitFailure) {
            $this->stamp->stepHandler ??= $this->stamp->handler?->getName();
        }
        $this->stamp->handler = null;

        return $envelope;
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

    /** Returns the handler's error if it is a step's failure, marked unrecoverable by this class or by the handler. */
    private function uncaughtStepFailure(): ?\Throwable
    {
        $error = $this->errors[(string) $this->stamp->stepHandler] ?? null;
        $isUnrecoverable = $error instanceof UnrecoverableMessageHandlingException;

        return $isUnrecoverable && $error->getPrevious() instanceof StepException ? $error : null;
    }

    /**
     * If there are steps to undo, suspends the job so that later runs undo them, and hides $failure from Messenger.
     * Otherwise, makes $failure the first error.
     */
    private function undoStepsOrReport(\Throwable $failure): void
    {
        $handlerName = (string) $this->stamp->stepHandler;
        unset($this->errors[$handlerName]);

        $isSuspended = JobInternals::suspendToUndo($this->job, $failure->getPrevious() ?? $failure);
        if (!$isSuspended) {
            $this->errors = [$handlerName => $failure] + $this->errors;
        }
    }
}
