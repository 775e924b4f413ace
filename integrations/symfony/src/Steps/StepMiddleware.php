<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\JobUndone;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Failure\DeadJobRetries;
use JobQueue\Symfony\Failure\ListedJobStamp;
use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Throttled;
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
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/**
 * Lets a message handler pause and continue later.
 *
 * Suppose that a handler charges a card, with a refund as the undo, sleeps for a day and then ships. If shipping fails
 * for good, the handler runs three times, each time from the top:
 *
 *     run  the handler                                    this middleware
 *     1    charges, and stops at the sleep                returns the job to the store for a day
 *     2    skips both stored steps, and fails to ship     returns the job to the store, for the undo
 *     3    reaches the charge, whose undo runs instead    throws, so that Messenger only now sees a failure
 *
 * No exception arrives here for a suspension: the inner middleware SuspensionBoundary returns normally, and
 * Job::isSuspended() is true. A cancelled job runs its undos in the same way.
 *
 * Messenger's worker reports every message as handled or failed, unless a batch handler has taken it. This class
 * therefore presents itself as the batch handler of a suspended message. It has nothing to flush.
 *
 * @internal
 */
final class StepMiddleware implements MiddlewareInterface, BatchHandlerInterface
{
    public function __construct(
        private readonly CurrentMessage $current,
        private readonly StepGuard $guard,
        private readonly Connections $connections,
        private readonly DeadJobRetries $retries,
        private readonly LoggerInterface $logger,
    ) {}

    public function handle(Envelope $envelope, StackInterface $stack, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        // Messenger flushes a batch handler by dispatching its message again. A suspended message must not run then.
        if ($envelope->last(NoAutoAckStamp::class)?->getHandlerDescriptor()->getBatchHandler() === $this) {
            return $envelope;
        }
        $isNestedDispatch = $this->current->envelope !== null;
        $isNewDelivery =
            !$isNestedDispatch &&
            $envelope->last(ConsumedByWorkerStamp::class) &&
            !$envelope->last(FlushBatchHandlersStamp::class);
        $dead = $envelope->last(DeadJobStamp::class);
        $isRedispatch = !$envelope->last(ReceivedStamp::class); // as by messenger:failed:retry --redispatch
        if ($dead && ($isNewDelivery || $isRedispatch)) {
            $this->retries->retryOriginal($dead);

            return $envelope;
        }
        if ($isRedispatch && $envelope->last(ListedJobStamp::class)?->requeue($this->retries)) {
            return $envelope;
        }
        if (!$isNewDelivery || !$stamp?->job) {
            return $stack->next()->handle($envelope, $stack);
        }
        $this->current->envelope = $envelope;
        try {
            return $this->handleOrSuspend($envelope, $stack, $stamp, $stamp->job);
        } finally {
            $this->current->envelope = null;
        }
    }

    public function flush(bool $force, mixed ...$arguments): void {}

    /**
     * Calls the handlers, and normally passes their result or exception on. In three cases it instead returns the job
     * to the store, and stamps the envelope so that Messenger neither acknowledges nor retries it:
     *
     * - The job is suspended, because a step has to wait or undos have to run.
     * - A handler has thrown Throttled, to be run again later.
     * - The job was already dead, and ran only because cancelling it has started its undos.
     */
    private function handleOrSuspend(Envelope $envelope, StackInterface $stack, JobStamp $stamp, Job $job): Envelope
    {
        // A rollback cannot remove a stored step, so the guard refuses steps in transactions that begin after this.
        $transactionLevels = $this->connections->nestingLevels();
        // The callback must not capture $job or $stamp. That reference cycle would keep the job reserved after its
        // envelope has been dropped.
        JobInternals::guardSteps($job, fn(string $step) => $this->guard->assertStepAllowed($step, $transactionLevels));

        $throttled = null;
        try {
            $afterHandlers = $stack->next()->handle($envelope, $stack);
        } catch (\Throwable $e) {
            $afterHandlers = $e instanceof HandlerFailedException ? $e->getEnvelope() : $envelope;
            $errors = $e instanceof HandlerFailedException ? $e->getWrappedExceptions(recursive: true) : [$e];
            $throttled = current(array_filter($errors, static fn($error) => $error instanceof Throttled)) ?: null;
            $continuesLater = $throttled || $job->isSuspended() || self::suspendIfCancelled($stamp, $job, $e);
            if (!$continuesLater) {
                throw $e;
            }
            $this->logSuppressedError($job, $e, isOnlyThrottled: $throttled && count($errors) === 1);
        }

        $detail = JobInternals::stepDetail($job);
        if ($detail !== null) {
            $this->logger->info('Message {id}: {detail}', ['id' => $job->id, 'detail' => $detail]);
        }

        // These calls may suspend the job or throw. They differ only in the envelope that the exception would carry.
        if ($job->isSuspended()) {
            self::startOrFinishUndoing($afterHandlers, $stamp, $job);
        } elseif (!$throttled) {
            // The handler has returned normally, so $afterHandlers has a HandledStamp. A failure must carry the
            // original envelope instead, or a manual retry would skip the handler.
            self::startOrFinishUndoing($envelope, $stamp, $job);
        }

        $returnsToStore = $throttled || $job->isSuspended() || $stamp->endsCancelled;
        if (!$returnsToStore) {
            return $afterHandlers;
        }
        $this->returnToStore($afterHandlers, $stamp, $job, $throttled);

        return $envelope->with(new NoAutoAckStamp(new HandlerDescriptor($this->flush(...))));
    }

    private function logSuppressedError(Job $job, \Throwable $error, bool $isOnlyThrottled): void
    {
        $this->logger->log(
            $isOnlyThrottled ? 'debug' : 'error',
            'A handler of the suspended message {id} failed, and will run again when the message continues: {error}',
            ['id' => $job->id, 'error' => $error->getMessage(), 'exception' => $error],
        );
    }

    private function returnToStore(Envelope $envelope, JobStamp $stamp, Job $job, ?Throttled $throttled): void
    {
        $stamp->transport->suspend($stamp, $envelope, $throttled);
        $this->connections->resetManagers(clear: true); // Symfony does this only after a handled or failed message.
        $this->logger->info($stamp->endsCancelled ? 'Message {id} has been undone.' : 'Message {id} is suspended.', [
            'id' => $job->id,
        ]);
    }

    /**
     * Suspends a failed job that has been cancelled and has undos to run, and returns whether it did. Messenger then
     * sees the failure only after the undos.
     */
    private static function suspendIfCancelled(JobStamp $stamp, Job $job, \Throwable $error): bool
    {
        if ($stamp->hasUndos) {
            // This run has reached a step with an undo. Job::isCancelled() may be a second old, so ask the store.
            $isCancelled = $stamp->transport->jobs->isCancelled($job->id);
        } else {
            // Only an earlier delivery can have left undos.
            $isCancelled = $job->fence > 1 && $job->isCancelled();
        }

        return $isCancelled && JobInternals::suspendToUndo($job, $error);
    }

    /**
     * Acts on the state of the job's undos after a run. For most jobs, none of these cases applies:
     *
     * - The handler has caught the failure of a step that has an undo. checkUndos() suspends the job to run that undo.
     * - The last undo has run (JobUndone), or one has failed for good (UndoFailed). The message fails without a retry.
     * - The last undo has run, but the job was dead before it was cancelled. Messenger has seen that failure already,
     *   so this only sets `endsCancelled`. The caller then returns the job to the store, where it is dead again.
     */
    private static function startOrFinishUndoing(Envelope $envelope, JobStamp $stamp, Job $job): void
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
}
