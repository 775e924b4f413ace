<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\JobUndone;
use JobQueue\Shared\InPlaceSteps;
use JobQueue\Symfony\DeadJobRetries;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Throttled;
use JobQueue\Symfony\Transports;
use JobQueue\UndoFailed;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\HandlerDescriptor;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\FlushBatchHandlersStamp;
use Symfony\Component\Messenger\Stamp\NoAutoAckStamp;

/**
 * Tells the service Steps which message is being handled, and suspends that message if its handler has to wait, for
 * example in Steps::sleep() or after throwing Throttled. A suspended message returns to the store without using a
 * retry, and its handler runs again later. It is also suspended to run its undos, the functions that reverse steps.
 *
 * A step is a part of a handler whose result is stored with the job. A dead job has failed permanently.
 *
 * Messenger's worker reports every message as handled or failed, unless a batch handler has taken it. This class
 * therefore presents itself as the batch handler of a suspended message. It has nothing to flush.
 *
 * @internal
 */
final class StepMiddleware implements MiddlewareInterface, BatchHandlerInterface
{
    /** The message from a jobqueue transport that is being handled. */
    public ?Envelope $envelope = null;

    /** The name of the step whose function is running. */
    public ?string $step = null;

    /** The message whose handler is running. It may come from any transport, or from a dispatch in another handler. */
    public ?Envelope $innermost = null;

    /** Runs the steps of $innermost directly if no job can store them, as on sync://. Null until its first step. */
    public ?InPlaceSteps $inPlace = null;

    public function __construct(
        private readonly Transports $transports,
        private readonly Connections $connections,
        private readonly DeadJobRetries $retries,
        private readonly LoggerInterface $logger,
    ) {}

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        // The worker dispatches a suspended message again, to flush what it takes for a batch.
        if ($envelope->last(NoAutoAckStamp::class)?->getHandlerDescriptor()->getBatchHandler() === $this) {
            return $envelope;
        }
        $isNewDelivery =
            !$this->envelope &&
            $envelope->last(ConsumedByWorkerStamp::class) &&
            !$envelope->last(FlushBatchHandlersStamp::class);
        if (!$isNewDelivery) {
            return $stack->next()->handle($envelope, $stack);
        }
        // This stamp marks a copy from a failure transport. The original job has the steps, so it is retried instead.
        $dead = $envelope->last(DeadJobStamp::class);
        if ($dead) {
            $this->requeueOriginal($dead);

            return $envelope;
        }
        if (!$stamp?->job) {
            return $stack->next()->handle($envelope, $stack);
        }
        $this->envelope = $envelope;
        try {
            return $this->handleOrSuspend($envelope, $stack, $stamp, $stamp->job);
        } finally {
            $this->envelope = null;
        }
    }

    public function flush(bool $force, mixed ...$arguments): void {}

    /**
     * Calls the handlers. If one has to wait, this returns the job to the store, and stamps the envelope so that
     * Messenger neither acknowledges nor retries it.
     */
    private function handleOrSuspend(Envelope $envelope, StackInterface $stack, JobStamp $stamp, Job $job): Envelope
    {
        $levels = $this->connections->nestingLevels();
        // The callback must not capture $job or $stamp. That reference cycle would keep the job reserved after its
        // envelope has been dropped.
        JobInternals::guardSteps($job, fn(string $step) => $this->assertStepAllowed($step, $levels));

        $throttled = null;
        try {
            $result = $stack->next()->handle($envelope, $stack);
        } catch (\Throwable $e) {
            $result = $e instanceof HandlerFailedException ? $e->getEnvelope() : $envelope;
            $errors = $e instanceof HandlerFailedException ? $e->getWrappedExceptions(recursive: true) : [$e];
            $throttled = current(array_filter($errors, static fn($error) => $error instanceof Throttled)) ?: null;
            $continuesLater = $throttled || $job->isSuspended() || self::suspendIfCancelled($stamp, $job, $e);
            if (!$continuesLater) {
                throw $e;
            }
            $context = ['id' => $job->id, 'error' => $e->getMessage(), 'exception' => $e];
            $isOnlyThrottled = $throttled && count($errors) === 1;
            $this->logger->log(
                $isOnlyThrottled ? 'debug' : 'error',
                'A handler of the suspended message {id} failed, ' .
                    'and will run again when the message continues: {error}',
                $context,
            );
        }

        $isSuspended = $job->isSuspended();
        if ($isSuspended || !$throttled) {
            // If this throws although the handler has returned normally, a retry must not skip that handler. It
            // therefore gets the original envelope, which lacks the new HandledStamp.
            self::failIfUndosEnded($isSuspended ? $result : $envelope, $stamp, $job);
        }
        // The job is asked again, because the call above may have suspended it.
        if (!$throttled && !$job->isSuspended() && !$stamp->endsCancelled) {
            return $result;
        }

        $stamp->transport->suspend($stamp, $result, $throttled);
        $this->connections->resetManagers(clear: true); // Symfony does this only after a handled or failed message.
        $this->logger->info($stamp->endsCancelled ? 'Message {id} has been undone.' : 'Message {id} is suspended.', [
            'id' => $job->id,
        ]);

        return $envelope->with(new NoAutoAckStamp(new HandlerDescriptor($this->flush(...))));
    }

    /**
     * Suspends a failed job that has been cancelled and has undos to run, and returns whether it did. Messenger then
     * sees the failure only after the undos.
     */
    private static function suspendIfCancelled(JobStamp $stamp, Job $job, \Throwable $error): bool
    {
        // Job::isCancelled() may be a second out of date, so the store is asked if this run has declared an undo.
        // Otherwise only an earlier delivery can have left undos. `fence` counts the deliveries.
        $wasDeliveredBefore = $job->fence > 1;
        $isCancelled = $stamp->hasUndos
            ? $stamp->transport->isCancelled($job->id)
            : $wasDeliveredBefore && $job->isCancelled();

        return $isCancelled && JobInternals::suspendToUndo($job, $error);
    }

    /**
     * Fails the message without a retry if its undos have finished, or one of them has failed for good. It may instead
     * suspend the job, to undo a step whose failure the handler has caught.
     *
     * A job that was dead before it was cancelled must not be reported to Messenger a second time. For it, this only
     * sets `endsCancelled`. The caller then releases the job, and the extension makes it dead again.
     */
    private static function failIfUndosEnded(Envelope $envelope, JobStamp $stamp, Job $job): void
    {
        try {
            JobInternals::checkUndos($job);
        } catch (JobUndone | UndoFailed $e) {
            if ($e instanceof JobUndone && $e->reason === 'cancelled') {
                $stamp->endsCancelled = true;
                if ($e->wasDead) {
                    return;
                }
            }

            throw new HandlerFailedException($envelope, [
                new UnrecoverableMessageHandlingException($e->getMessage(), 0, $e),
            ]);
        }
    }

    /**
     * Throws if a step must not be stored now. Only one handler of a message may use steps, because they belong to the
     * job, so that a second handler would get the first one's results.
     *
     * @param array<string, int> $levels each Doctrine connection's transaction nesting level before the handlers
     */
    private function assertStepAllowed(string $step, array $levels): void
    {
        $stamp = $this->envelope?->last(JobStamp::class);
        if ($stamp?->failedWith) {
            throw $stamp->failedWith;
        }
        $handler = $stamp?->handler;
        $open = array_keys(
            array_filter(
                $this->connections->nestingLevels(),
                static fn(int $level, string $name) => $level > $levels[$name],
                ARRAY_FILTER_USE_BOTH,
            ),
        );
        $problem = match (true) {
            !$stamp || !$handler => 'only a message handler can use steps',
            $handler->getBatchHandler() !== null => 'a batch handler cannot use steps',
            ($stamp->stepHandler ??= $handler->getName()) !== $handler->getName()
                => "only one handler of a message can use steps, but both $stamp->stepHandler " .
                "and {$handler->getName()} do. Dispatch a separate message for each",
            $open !== [] => "a transaction is open on the connection \"$open[0]\", " .
                'and a rollback would not undo the stored step. ' .
                'Use a bus without the middleware doctrine_transaction, ' .
                'and begin and commit each transaction inside a step',
            default => null,
        };
        if ($problem !== null) {
            throw new UnrecoverableMessageHandlingException("Step \"$step\": $problem.");
        }
    }

    private function requeueOriginal(DeadJobStamp $dead): void
    {
        $transport = $this->transports->find($dead->transportName);
        if (!$transport) {
            $this->retries->skip($dead->id, "\"$dead->transportName\" is no longer a jobqueue transport");
        } elseif ($transport->isCancelled($dead->id)) {
            $this->retries->skip($dead->id, "it was cancelled; to run it, use \"jobqueue retry $dead->id\"");
        } else {
            $this->retries->retry($transport, $dead->id);
        }
    }
}
