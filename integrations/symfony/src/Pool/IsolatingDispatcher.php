<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Symfony\JobStamp;
use Psr\EventDispatcher\EventDispatcherInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\EventDispatcherInterface as Listeners;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;
use Symfony\Component\Messenger\EventListener\SendFailedMessageForRetryListener;
use Symfony\Component\Messenger\EventListener\SendFailedMessageToFailureTransportListener;

/**
 * The event dispatcher of the Messenger worker in a child process of jobqueue:work.
 *
 * Under messenger:consume, an exception in a listener ends the worker. Here it is logged, and affects neither the other
 * listeners nor other messages. The public properties tell SteppedWorker and Pool what has happened in a turn, that is,
 * in one iteration of the worker's loop.
 *
 * @internal
 */
final class IsolatingDispatcher implements EventDispatcherInterface
{
    /** Why Messenger could not send a message of this turn for its retry. */
    public ?\Throwable $retryError = null;

    /** @var list<object> the messages that could not be sent, which their transport must keep */
    public array $unsentMessages = [];

    /** The first exception from a listener of WorkerRunningEvent. It concerns no message, so Pool handles it. */
    public ?\Throwable $loopError = null;

    /**
     * Whether WorkerMessageReceivedEvent has occurred since Pool reset this for its current job. An exception before
     * that event comes from the rate limiter or the transport, and is not the message's fault.
     */
    public bool $received = false;

    /** Whether the listeners of WorkerStartedEvent have succeeded. */
    public bool $started = false;

    public function __construct(
        private readonly Listeners $events,
        private readonly WorkerBus $bus,
        private readonly LoggerInterface $logger,
    ) {}

    public function dispatch(object $event, mixed ...$arguments): object
    {
        if ($event instanceof WorkerStartedEvent) {
            // Messenger's worker dispatches this in every turn.
            if (!$this->started) {
                $this->events->dispatch($event);
            }
            $this->started = true;

            return $event;
        }
        $this->received = $this->received || $event instanceof WorkerMessageReceivedEvent;
        /** @var callable $listener */
        foreach ($this->events->getListeners($event::class) as $listener) {
            try {
                $listener($event, $event::class, $this->events);
            } catch (\Throwable $e) {
                if ($event instanceof WorkerRunningEvent) {
                    $this->loopError ??= $e;
                    continue;
                }
                $this->logger->error('A listener of {event} failed: {error}', [
                    'event' => $event::class,
                    'error' => $e->getMessage(),
                    'exception' => $e,
                ]);
                $this->recover($event, is_array($listener) ? $listener[0] : $listener, $e);
            }
        }

        return $event;
    }

    /** Keeps the failure of a listener from losing the message, or from letting it run unprepared. */
    private function recover(object $event, mixed $listener, \Throwable $e): void
    {
        if ($event instanceof WorkerMessageReceivedEvent) {
            $this->bus->failure ??= $e; // The handlers may depend on what the listener prepares, such as the tenant.
        }
        if (!($event instanceof WorkerMessageFailedEvent)) {
            return;
        }

        // Two of Messenger's listeners send a copy of the message: for a retry, and to the failure transport. Only a
        // message from a jobqueue transport has a JobStamp, which is `settled` if its retry is stored already.
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        $retrySendFailed = $listener instanceof SendFailedMessageForRetryListener && !$stamp?->settled;
        $failureSendFailed = $listener instanceof SendFailedMessageToFailureTransportListener;
        if (!$retrySendFailed && !$failureSendFailed) {
            return;
        }

        // There is no copy, so the original must stay. If it has failed for good, a jobqueue transport keeps it as a
        // failed job. In every other case it is delivered again.
        if (!$stamp || ($retrySendFailed && $event->willRetry())) {
            $this->keepForRedelivery($event, $e);
        } else {
            $stamp->failure = $event->getThrowable();
        }
    }

    /** Keeps Inbox from acknowledging the message, and makes SteppedWorker throw $e at the end of the turn. */
    private function keepForRedelivery(WorkerMessageFailedEvent $event, \Throwable $e): void
    {
        $this->retryError = $e;
        $this->unsentMessages[] = $event->getEnvelope()->getMessage();
    }
}
