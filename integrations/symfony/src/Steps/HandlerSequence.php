<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Internal\JobInternals;
use JobQueue\InvalidSecret;
use JobQueue\Job;
use JobQueue\NotRetryable;
use JobQueue\Shared\GivingUp;
use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\UnrecoverableExceptionInterface;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackMiddleware;

/**
 * Calls the handlers of one received message one at a time, for SuspensionBoundary.
 *
 * Suppose that OrderPlaced has the handlers Fulfil and Notify. Steps::sleep() suspends Fulfil by unwinding the stack,
 * which would end Messenger's loop over the handlers and skip Notify. This class therefore calls the middleware
 * handle_message once per handler. HandlerTracker, the bus's locator of handlers, supplies one each time, and keeps its
 * position in the message's JobStamp:
 *
 *     call  handler  nextHandlers  outcome
 *     1     Fulfil   [Notify]      is suspended until tomorrow
 *     2     Notify   []            returns
 *
 * If the handler with steps gives up, its undos run before Messenger learns of the failure.
 *
 * @internal
 */
final class HandlerSequence
{
    /** @var array<\Throwable> the errors to report to Messenger, by the handler's name */
    private array $errors = [];

    /** @var array<\Throwable> the exceptions that givesUp() accepts, by the handler's name */
    private array $deliberateErrors = [];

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

        if ($this->stamp->explicitFailure) {
            $this->undoStepsOrReport($this->stamp->explicitFailure);
        } else {
            $this->undoStepsIfGivenUp();
        }

        return $this->errors ? throw new HandlerFailedException($envelope, $this->errors) : $envelope;
    }

    /** Runs one handler until it returns, throws or is suspended. */
    private function callNextHandler(Envelope $envelope): Envelope
    {
        $this->stamp->takesOneHandler = true;
        try {
            // The closure is static because it appears in the stack traces of $this->errors, which would be a cycle.
            // With an empty stack, handle_message returns here instead of calling the next middleware.
            $handleMessage = $this->handleMessage;
            $handle = static fn() => $handleMessage->handle($envelope, new StackMiddleware());
            $envelope = JobInternals::untilSuspended($this->job, $handle) ?? $envelope; // null if suspended
        } catch (HandlerFailedException $e) {
            $envelope = $e->getEnvelope();
            foreach ($e->getWrappedExceptions() as $handlerName => $error) {
                $usesSteps = $handlerName === $this->stamp->stepHandler;
                $this->errors[$handlerName] = self::preventFutileRetry($error, $usesSteps);
                if (self::givesUp($error)) {
                    $this->deliberateErrors[$handlerName] = $error;
                }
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

    /** Whether the exception starts the undos of a handler that does not catch it. */
    public static function givesUp(\Throwable $error): bool
    {
        return GivingUp::isDeliberate($error) ||
            ($error instanceof UnrecoverableExceptionInterface && !($error instanceof StepMisuseException));
    }

    /** If the handler with steps has given up and has undos, suspends the job and hides the error from Messenger. */
    private function undoStepsIfGivenUp(): void
    {
        // After an earlier delivery (see `fence`), the handler may give up before it reaches its first step again.
        $name = $this->stamp->stepHandler ?? ($this->job->fence > 1 ? array_key_first($this->deliberateErrors) : null);
        $error = $this->deliberateErrors[(string) $name] ?? null;
        if ($error && JobInternals::suspendToUndo($this->job, $error)) {
            unset($this->errors[(string) $name]);
        }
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
