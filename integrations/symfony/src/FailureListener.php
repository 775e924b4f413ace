<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use Psr\Container\ContainerInterface;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Transport\Receiver\ReceiverInterface;

/**
 * Keeps a message that has failed for good as a dead job, and ensures that only one of the dead job and its copy in the failure
 * transport is retried. FailureTransport describes the rule.
 *
 * @internal
 */
final class FailureListener
{
    /**
     * @param ContainerInterface $transports all transports by name
     * @param ContainerInterface|null $failureTransports by the name of the transport that they serve; null if there are none
     */
    public function __construct(
        private readonly ContainerInterface $transports,
        private readonly ?ContainerInterface $failureTransports = null,
    ) {
    }

    public function onFailed(WorkerMessageFailedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if (! $stamp?->job || $event->willRetry()) {
            return;
        }
        $failureTransport = $this->failureTransportOf($event->getReceiverName());
        if ($failureTransport && ! $failureTransport instanceof FailureTransport) {
            return; // The copy in that transport cannot be found again, so a dead job could be retried as well as the copy.
        }
        $error = $event->getThrowable();
        // The handler's own exception has the useful class and stack trace.
        $stamp->failure = $error instanceof HandlerFailedException ? $error->getPrevious() ?? $error : $error;
        $handlers = array_map(static fn (HandledStamp $handled) => $handled->getHandlerName(), $event->getEnvelope()->all(HandledStamp::class));
        (new FailureNote($stamp->copyId, $handlers))->addTo($stamp->job);
    }

    public function onReceived(WorkerMessageReceivedEvent $event): void
    {
        $job = $event->getEnvelope()->last(JobStamp::class)?->job;
        // Retrying a dead job resets its deliveries, but not its fence.
        if ($job && $job->fence > $job->deliveries) {
            $this->prepareRetriedJob($event, $job);
        }
        $origin = $event->getEnvelope()->last(SentToFailureTransportStamp::class)?->getOriginalReceiverName();
        $failureTransport = $origin === null ? null : $this->failureTransportOf($origin);
        if ($failureTransport instanceof FailureTransport && ! $failureTransport->claim($event->getEnvelope()) && $event->shouldHandle()) {
            $event->shouldHandle(false);
            /** @var ReceiverInterface $receiver */
            $receiver = $this->transports->get($event->getReceiverName());
            $receiver->reject($event->getEnvelope());
        }
    }

    /** Gives the message all of its retries again, and skips the handlers that succeeded in its last attempt. */
    private function prepareRetriedJob(WorkerMessageReceivedEvent $event, Job $job): void
    {
        $event->addStamps(new RedeliveryStamp(0));
        $transport = $this->transports->get($event->getReceiverName());
        $note = FailureNote::of($transport instanceof Transport ? $transport->store->find($job->id) : null);
        $failureTransport = $this->failureTransportOf($event->getReceiverName());
        $copy = $failureTransport instanceof FailureTransport ? $failureTransport->takeCopyOf($job, $note) : null;
        // The copy also has the handlers' results, but Messenger may have deleted it already.
        $event->addStamps(...$copy?->all(HandledStamp::class) ?? array_map(static fn ($name) => new HandledStamp(null, $name), $note->handlers));
    }

    private function failureTransportOf(string $transportName): mixed
    {
        return $this->failureTransports?->has($transportName) ? $this->failureTransports->get($transportName) : null;
    }
}
