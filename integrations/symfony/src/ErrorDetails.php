<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use Symfony\Component\ErrorHandler\Exception\FlattenException;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;

/**
 * Replaces Messenger's AddErrorDetailsStampListener, to mask revealed secrets in the error of a retried or failed
 * message. Any transport stores the stamp as it is, and a later listener could not remove it.
 *
 * @internal
 */
final class ErrorDetails implements EventSubscriberInterface
{
    public static function getSubscribedEvents(mixed ...$arguments): array
    {
        return [WorkerMessageFailedEvent::class => ['onMessageFailed', 200]];
    }

    public function onMessageFailed(WorkerMessageFailedEvent $event): void
    {
        $stamp = ErrorDetailsStamp::create($event->getThrowable());
        $job = $event->getEnvelope()->last(JobStamp::class)?->job;
        if ($job) {
            $stamp = self::mask($stamp, $job);
        }
        if (!$stamp->equals($event->getEnvelope()->last(ErrorDetailsStamp::class))) {
            $event->addStamps($stamp);
        }
    }

    private static function mask(ErrorDetailsStamp $stamp, Job $job): ErrorDetailsStamp
    {
        $text = serialize($stamp);
        if (JobInternals::mask($job, $text) === $text) {
            return $stamp;
        }

        return new ErrorDetailsStamp(
            $stamp->getExceptionClass(),
            $stamp->getExceptionCode(),
            JobInternals::mask($job, $stamp->getExceptionMessage()),
            self::maskException($stamp->getFlattenException(), $job),
        );
    }

    /** The copy's stack trace has no arguments. Its text form has no setter, and is that of this call. */
    private static function maskException(?FlattenException $original, Job $job): ?FlattenException
    {
        if (!$original) {
            return null;
        }
        // setTrace() adds the first frame again.
        $frames = array_map(
            static fn($frame) => ['args' => []] + (array) $frame,
            array_slice($original->getTrace(), 1),
        );

        return FlattenException::createFromThrowable(new \Exception(), $original->getStatusCode())
            ->setClass($original->getClass())
            ->setCode($original->getCode())
            ->setMessage(JobInternals::mask($job, $original->getMessage()))
            ->setFile($original->getFile())
            ->setLine($original->getLine())
            ->setTrace($frames, $original->getFile(), $original->getLine())
            ->setPrevious(self::maskException($original->getPrevious(), $job));
    }
}
