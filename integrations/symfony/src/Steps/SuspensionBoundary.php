<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Internal\JobInternals;
use JobQueue\InvalidSecret;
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
 * Keeps the suspension of one handler from affecting the middleware and the other handlers of its message.
 *
 * A step that has to wait, such as Steps::sleep(), suspends its handler: it unwinds the stack like an exception, but
 * skips catch blocks, in which middleware restores its state. This middleware comes right before handle_message, calls
 * it once for each handler (see HandlerTracker), and turns a suspension into a normal return.
 *
 * A handler gives up when it calls Steps::fail() or does not catch the failure of a step. This class then starts its
 * undos, the functions that reverse its steps.
 *
 * @internal
 */
final class SuspensionBoundary implements MiddlewareInterface
{
    /** @param StepMiddleware $current holds the state of the message that is being handled, for the service Steps */
    public function __construct(private readonly StepMiddleware $current) {}

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        // A handler may dispatch another message synchronously, so the state of the outer message is restored below.
        $outer = $this->current->innermost;
        $this->current->innermost = $envelope;
        $outerSteps = $this->current->inPlace;
        $this->current->inPlace = null;
        try {
            $isWorkersMessage = $stamp && $stamp === $this->current->envelope?->last(JobStamp::class);
            // `handler` is set if a running handler has dispatched its own envelope again. $stack->next() takes
            // handle_message off the stack, so the handlers are not called a second time below.
            if ($isWorkersMessage && !$stamp->handler) {
                $envelope = self::callHandlers($envelope, $stack->next(), $stamp);
            }

            return $this->callRemainingStack($envelope, $stack);
        } finally {
            $this->current->innermost = $outer;
            $this->current->inPlace = $outerSteps;
        }
    }

    /**
     * Calls the rest of the stack. For a message without a job, as on sync://, that includes its handlers. Their steps
     * run directly (`inPlace`) and cannot suspend, so if a handler gives up, its undos run here at once.
     */
    private function callRemainingStack(Envelope $envelope, StackInterface $stack): Envelope
    {
        try {
            $result = $stack->next()->handle($envelope, $stack);
            // Steps::fail() takes effect even if the handler has caught its exception.
            $caught = $this->current->inPlace?->failedWith;

            return $caught ? throw new HandlerFailedException($envelope, [$caught]) : $result;
        } catch (HandlerFailedException $e) {
            $steps = $this->current->inPlace;
            if ($steps && ($steps->failedWith || $e->getWrappedExceptions(StepException::class))) {
                $steps->undo();
            }

            throw $e;
        }
    }

    /**
     * Calls each handler until it returns, throws or is suspended. Returns the envelope with their HandledStamps.
     *
     * @throws HandlerFailedException with the errors of all handlers, as handle_message would
     */
    private static function callHandlers(
        Envelope $envelope,
        MiddlewareInterface $handleMessage,
        JobStamp $stamp,
    ): Envelope {
        $errors = [];
        do {
            // HandlerTracker now gives handle_message one handler, and sets `handler` and `nextHandlers` on the stamp.
            $stamp->takesOneHandler = true;
            try {
                if ($stamp->job) {
                    $handle = static fn() => $handleMessage->handle($envelope, new StackMiddleware());
                    $envelope = JobInternals::untilSuspended($stamp->job, $handle) ?? $envelope;
                }
            } catch (HandlerFailedException $e) {
                $envelope = $e->getEnvelope();
                foreach ($e->getWrappedExceptions() as $handler => $error) {
                    // Two errors would recur in every retry: the stored final failure of a step, and a Secret that
                    // cannot be decrypted.
                    $isFinalStepError = $handler === $stamp->stepHandler && $error instanceof NotRetryable;
                    if ($isFinalStepError || $error instanceof InvalidSecret) {
                        $error = new UnrecoverableMessageHandlingException(
                            $error->getMessage(),
                            (int) $error->getCode(),
                            $error,
                        );
                    }
                    $errors[$handler] = $error;
                }
            }
            // The error of Steps::fail() belongs to the handler that called it, even if that has run no step.
            if ($stamp->failedWith) {
                $stamp->stepHandler ??= $stamp->handler?->getName();
            }
            $stamp->handler = null;
        } while ($stamp->nextHandlers);
        $errors = self::suspendIfGivenUp($stamp, $errors);

        return $errors ? throw new HandlerFailedException($envelope, $errors) : $envelope;
    }

    /**
     * If the handler has given up and has steps to undo, suspends the job and withholds the handler's error.
     *
     * @param array<\Throwable> $errors by handler
     * @return array<\Throwable> those that Messenger has to see in this run
     */
    private static function suspendIfGivenUp(JobStamp $stamp, array $errors): array
    {
        $handler = (string) $stamp->stepHandler;
        $error = $stamp->failedWith ?? ($errors[$handler] ?? null);
        $cause = $error instanceof UnrecoverableMessageHandlingException ? $error->getPrevious() : null;
        $hasGivenUp = $stamp->failedWith || $cause instanceof StepException;
        if (!$error || !$hasGivenUp) {
            return $errors;
        }
        unset($errors[$handler]);
        $isSuspended = $stamp->job && JobInternals::suspendToUndo($stamp->job, $cause ?? $error);

        return $isSuspended ? $errors : [$handler => $error] + $errors;
    }
}
