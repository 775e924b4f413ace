<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\LeaseLost;
use JobQueue\QueueException;
use JobQueue\Symfony\Steps\DeadJobStamp;
use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\AbstractWorkerMessageEvent;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageRetriedEvent;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;

/**
 * Turns what Messenger's worker does with a message into the outcome of its job.
 *
 * Messenger retries or fails a message by sending a copy and rejecting the original. jobqueue keeps the same job
 * instead, with its id and history. These listeners run around Messenger's own, and note on the JobStamp what the
 * Transport has to do:
 *
 * - `retrying`: send() returns the job to its queue instead of creating a new one.
 * - `failure`: reject() keeps the job as a dead (permanently failed) job instead of deleting it.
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
            WorkerMessageReceivedEvent::class => ['onReceived', PHP_INT_MIN],
            WorkerMessageHandledEvent::class => ['acknowledge', PHP_INT_MAX],
            WorkerMessageRetriedEvent::class => ['acknowledge', PHP_INT_MAX],
            // Messenger sends the message for a retry at 100, and to the failure transport at -100.
            WorkerMessageFailedEvent::class => [['beforeRetry', 101], ['afterRetry', 99], ['onFailed', -99]],
        ];
    }

    public function onReceived(WorkerMessageReceivedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if ($stamp?->dead) {
            // Only one client can requeue a dead job. Handling it in this process could repeat a retry from the
            // dashboard.
            if ($event->shouldHandle()) {
                $this->retries->retry($stamp->transport, $stamp->id);
            }
            $event->shouldHandle(false);
            $this->transports->view($event->getReceiverName())?->visit($stamp);
        } elseif ($stamp && !$event->shouldHandle()) {
            $stamp->transport->release($stamp, $stamp->transport->redeliverTimeout);
        }
    }

    /**
     * Runs before the application's listeners, so that one that throws or crashes does not make the message run again.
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
        $stamp->error = $stamp->retrying = $event->getThrowable();
        if ($stamp->stepHandler !== null && $stamp->job?->failures === 0) {
            $event->addStamps(new RedeliveryStamp(0)); // Storing a step has renewed the retries.
        }
        try {
            // The next attempt has to know which handlers to skip, also if the job becomes dead and is retried
            // later. See Transport::receive().
            $note = Transport::noteOf($event->getEnvelope());
            $wasDeliveredBefore = $stamp->job?->fence > 1; // and may have an outdated note
            if ($note !== '' || $wasDeliveredBefore) {
                $stamp->job?->progress(0, $note);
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

    public function afterRetry(WorkerMessageFailedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if ($stamp) {
            $stamp->retrying = null;
        }
    }

    public function onFailed(WorkerMessageFailedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if (!$stamp || $stamp->settled || $event->willRetry()) {
            return;
        }
        if (!$this->transports->copiesFailuresOf($event->getReceiverName())) {
            $stamp->failure = $event->getThrowable();
        } elseif ($stamp->endsCancelled || $stamp->transport->isCancelled($stamp->id)) {
            $stamp->failure = $event->getThrowable();
            // With this stamp, Messenger sends no copy to the failure transport.
            $event->addStamps(new SentToFailureTransportStamp($event->getReceiverName()));
        } else {
            $this->prepareErasure($event, $stamp);
            if ($stamp->transport->mustKeep($stamp)) {
                $stamp->failure = $event->getThrowable();
                $event->addStamps(new DeadJobStamp($event->getReceiverName(), $stamp->id));
            }
        }
    }

    /**
     * Lets `jobqueue forget` find the copy in the failure transport (see FailedMessageEraser). An error is only logged,
     * because the copy must be sent even if the store is down.
     */
    private function prepareErasure(WorkerMessageFailedEvent $event, JobStamp $stamp): void
    {
        if ($stamp->job?->flowId !== null) {
            $event->addStamps(new JobOptions(tags: $stamp->job->tags)); // Only the job has the inherited ones.
        }
        try {
            (new FailedMessageEraser($this->transports, $stamp->transport))->noteFailure();
        } catch (QueueException $e) {
            $this->logger->error('Cannot record that message {id} goes to the failure transport: {error}', [
                'id' => $stamp->id,
                'error' => $e->getMessage(),
            ]);
        }
    }
}
