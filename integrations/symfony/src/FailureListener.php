<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Psr\Container\ContainerInterface;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;

/**
 * Keeps a message as a dead job if it has failed for good and its transport has no failure transport. Messenger would discard it.
 *
 * A message that goes to a failure transport does not also become a dead job, because it could then be retried twice.
 *
 * @internal
 */
final class FailureListener
{
    /** @param ContainerInterface|null $failureTransports by the name of the transport that they serve; null if there are none */
    public function __construct(private readonly ?ContainerInterface $failureTransports = null)
    {
    }

    public function __invoke(WorkerMessageFailedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        if (! $stamp || $event->willRetry() || $this->failureTransports?->has($event->getReceiverName())) {
            return;
        }
        $error = $event->getThrowable();
        // The handler's own exception has the useful class and stack trace.
        $stamp->failure = $error instanceof HandlerFailedException ? $error->getPrevious() ?? $error : $error;
    }
}
