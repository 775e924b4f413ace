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
 * Stops a suspension at its handler, so that other handlers run and middleware sees a normal return. A suspension skips
 * catch blocks, in which middleware restores its state. This middleware precedes handle_message, and calls it once for
 * each handler. It also starts the undos of a handler that gives up.
 *
 * @internal
 */
final class SuspensionBoundary implements MiddlewareInterface
{
    public function __construct(private readonly StepMiddleware $current) {}

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        [$outer, $this->current->innermost] = [$this->current->innermost, $envelope];
        [$outerSteps, $this->current->inPlace] = [$this->current->inPlace, null];
        try {
            if ($stamp && !$stamp->handler && $stamp === $this->current->envelope?->last(JobStamp::class)) {
                $envelope = self::callHandlers($envelope, $stack->next(), $stamp);
            }

            return $this->handleInPlace($envelope, $stack);
        } finally {
            [$this->current->innermost, $this->current->inPlace] = [$outer, $outerSteps];
        }
    }

    /** Calls the rest of the stack, which includes the handlers of a message that has no job. */
    private function handleInPlace(Envelope $envelope, StackInterface $stack): Envelope
    {
        try {
            $result = $stack->next()->handle($envelope, $stack);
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

    private static function callHandlers(
        Envelope $envelope,
        MiddlewareInterface $handleMessage,
        JobStamp $stamp,
    ): Envelope {
        $errors = [];
        do {
            $stamp->takesOneHandler = true;
            try {
                if ($stamp->job) {
                    $handle = static fn() => $handleMessage->handle($envelope, new StackMiddleware());
                    $envelope = JobInternals::untilSuspended($stamp->job, $handle) ?? $envelope;
                }
            } catch (HandlerFailedException $e) {
                $envelope = $e->getEnvelope();
                foreach ($e->getWrappedExceptions() as $handler => $error) {
                    // A retry would only replay the stored failure, or read the same ciphertext.
                    $errors[$handler] =
                        ($handler === $stamp->stepHandler && $error instanceof NotRetryable) ||
                        $error instanceof InvalidSecret
                            ? new UnrecoverableMessageHandlingException(
                                $error->getMessage(),
                                (int) $error->getCode(),
                                $error,
                            )
                            : $error;
                }
            }
            if ($stamp->failedWith) {
                $stamp->stepHandler ??= $stamp->handler?->getName();
            }
            $stamp->handler = null;
        } while ($stamp->nextHandlers);
        $errors = self::suspendIfGivenUp($stamp, $errors);

        return $errors ? throw new HandlerFailedException($envelope, $errors) : $envelope;
    }

    /**
     * @param array<\Throwable> $errors by handler
     * @return array<\Throwable> those that Messenger has to see in this run
     */
    private static function suspendIfGivenUp(JobStamp $stamp, array $errors): array
    {
        $handler = (string) $stamp->stepHandler;
        $error = $stamp->failedWith ?? ($errors[$handler] ?? null);
        $cause = $error instanceof UnrecoverableMessageHandlingException ? $error->getPrevious() : null;
        if (!$error || !($stamp->failedWith || $cause instanceof StepException)) {
            return $errors;
        }
        unset($errors[$handler]);
        $isSuspended = $stamp->job && JobInternals::suspendToUndo($stamp->job, $cause ?? $error);

        return $isSuspended ? $errors : [$handler => $error] + $errors;
    }
}
