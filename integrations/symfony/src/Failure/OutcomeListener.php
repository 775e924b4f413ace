<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\LeaseLost;
use JobQueue\QueueException;
use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Steps\DeadJobStamp;
use JobQueue\Symfony\Transport\Transports;
use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\AbstractWorkerMessageEvent;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageRetriedEvent;
use Symfony\Component\Messenger\Stamp\DispatchOnFailureStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;

/**
 * Turns what Messenger's worker does with a message into the outcome of its job.
 *
 * Messenger retries or fails a message by sending a copy and rejecting the original. jobqueue keeps the same job
 * instead, with its id and history. These listeners run around Messenger's own, and note on the JobStamp what the
 * Transport has to do.
 *
 * @internal
 */
final class OutcomeListener implements EventSubscriberInterface
{
    public function __construct(
        private readonly Transports $transports,
        private readonly DeadJobRetries $retries,
        private readonly LoggerInterface $logger,
    ) {}

    public static function getSubscribedEvents(mixed ...$arguments): array
    {
        return [
            // messenger:failed:retry listens at 0.
            WorkerMessageReceivedEvent::class => [['markDeadJob', 1], ['onReceived', PHP_INT_MIN]],
            WorkerMessageHandledEvent::class => ['acknowledge', PHP_INT_MAX],
            WorkerMessageRetriedEvent::class => ['acknowledge', PHP_INT_MAX],
            // Messenger sends the message for a retry at 100, and to the failure transport at -100.
            WorkerMessageFailedEvent::class => [['beforeRetry', 101], ['afterRetry', 99], ['onFailed', -99]],
        ];
    }

    /**
     * Symfony 8.2's messenger:failed:retry --redispatch dispatches the envelope without its JobStamp. A new job would
     * repeat the finished steps, so this stamp makes StepMiddleware requeue the dead job instead.
     */
    public function markDeadJob(WorkerMessageReceivedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        $source = $event->getEnvelope()->last(SentToFailureTransportStamp::class);
        if ($stamp?->dead && $source) {
            $event->addStamps(new DeadJobStamp($source->getOriginalReceiverName(), $stamp->id));
        }
    }

    /**
     * Deals with the two kinds of message that are not handled now: a dead job that messenger:failed:retry has
     * selected, and a message that another listener has skipped. Both return to their queue.
     */
    public function onReceived(WorkerMessageReceivedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if ($stamp?->dead) {
            // Requeuing is atomic. If this process handled the message itself, a simultaneous retry from the dashboard
            // could run it a second time.
            if ($event->shouldHandle()) {
                $this->retries->retry($stamp->transport, $stamp->id);
            }
            $event->shouldHandle(false);
            // Keep the command from offering this job again, and from deleting it.
            $this->transports->view($event->getReceiverName())?->visit($stamp);
        } elseif ($stamp && !$event->shouldHandle()) {
            $stamp->transport->release($stamp, $stamp->transport->redeliverTimeout);
        }
    }

    /**
     * Acknowledges the message before the application's listeners run, so that one that throws or crashes does not make
     * the message run again.
     */
    public function acknowledge(AbstractWorkerMessageEvent $event): void
    {
        $event->getEnvelope()->last(JobStamp::class)?->transport->ack($event->getEnvelope());
    }

    public function beforeRetry(WorkerMessageFailedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if (!$stamp || $stamp->settled) {
            return;
        }
        $stamp->attemptError = $event->getThrowable();
        $stamp->errorBeingRetried = $stamp->attemptError;
        $this->resetRetryCountAfterStep($event, $stamp);
        $this->saveSucceededHandlers($event, $stamp);
    }

    /** Messenger's retry listener has run, so any further send() of this envelope is a new message. */
    public function afterRetry(WorkerMessageFailedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if ($stamp) {
            $stamp->errorBeingRetried = null;
        }
    }

    /** Decides what remains of a message that is not retried: a dead job, a copy in the failure transport, or both. */
    public function onFailed(WorkerMessageFailedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if (!$stamp || $stamp->settled || $event->willRetry()) {
            return;
        }
        if (!$this->transports->failures->copiesFailuresOf($event->getReceiverName()) && !self::isReplaced($event)) {
            // No failure transport takes a copy, so the dead job is the only record.
            $stamp->deadJobError = $event->getThrowable();
        } elseif (self::isCancelled($stamp)) {
            // A cancelled message must not run again from the failure transport, so it only becomes a dead job.
            $stamp->deadJobError = $event->getThrowable();
            // With this stamp, Messenger sends no copy to the failure transport.
            $event->addStamps(new SentToFailureTransportStamp($event->getReceiverName()));
        } elseif (self::hasStateThatCopyLacks($stamp)) {
            // The copy normally replaces the job. But it cannot hold saved steps or the link to a parent job, so a job
            // that has those stays too, and the copy refers to it.
            $stamp->deadJobError = $event->getThrowable();
            $event->addStamps(new DeadJobStamp($event->getReceiverName(), $stamp->id));
        }
    }

    /**
     * Each finished step gives the job all of its tries again by setting its failures to 0. Messenger has its own
     * count, which must then start again too.
     */
    private function resetRetryCountAfterStep(WorkerMessageFailedEvent $event, JobStamp $stamp): void
    {
        $usesSteps = $stamp->stepHandler !== null;
        if ($usesSteps && $stamp->job?->failures === 0) {
            $event->addStamps(new RedeliveryStamp(0));
        }
    }

    /** If a message has two handlers and only one fails, a retry must skip the other. */
    private function saveSucceededHandlers(WorkerMessageFailedEvent $event, JobStamp $stamp): void
    {
        try {
            $succeeded = ProgressNote::of($event->getEnvelope());
            // An earlier delivery may have saved a list, which even an empty one replaces.
            $wasDeliveredBefore = $stamp->job?->fence > 1;
            if ($succeeded !== '' || $wasDeliveredBefore) {
                $stamp->job?->progress(0, $succeeded);
            }
        } catch (LeaseLost) {
            // Another worker has the job now. The transport logs that when it rejects the message.
        } catch (QueueException $e) {
            $this->logger->error('Cannot store which handlers of message {id} have succeeded: {error}', [
                'id' => $stamp->id,
                'error' => $e->getMessage(),
            ]);
        }
    }

    /** Whether Symfony 8.2 has dispatched the message of a DispatchOnFailureStamp, which replaces a copy. */
    private static function isReplaced(WorkerMessageFailedEvent $event): bool
    {
        // @phpstan-ignore class.notFound (PHPStan sees Symfony 7.4)
        $hasFailureMessage = isset($event->getEnvelope()->all()[DispatchOnFailureStamp::class]);
        $sent = $event->getEnvelope()->last(SentToFailureTransportStamp::class);

        return $hasFailureMessage && $sent?->getOriginalReceiverName() === $event->getReceiverName();
    }

    private static function isCancelled(JobStamp $stamp): bool
    {
        return $stamp->endsCancelled || $stamp->transport->jobs->isCancelled($stamp->id);
    }

    /** Whether the job has steps, a parent or signals. True if the store is down. */
    private static function hasStateThatCopyLacks(JobStamp $stamp): bool
    {
        if (!$stamp->job) {
            return false;
        }
        $usedStepsInThisRun = $stamp->stepHandler !== null;
        $hasParent = $stamp->job->flowId !== null;

        return $usedStepsInThisRun || $hasParent || $stamp->transport->jobs->hasSteps($stamp->id);
    }
}
