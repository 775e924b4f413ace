<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\Symfony\JobStamp;
use Symfony\Component\ErrorHandler\Exception\FlattenException;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;

/**
 * Replaces Messenger's AddErrorDetailsStampListener, to keep secrets out of the stored error of a message.
 *
 * An exception may quote a sensitive argument, or a JobQueue\Secret that the handler has decrypted. Such values become
 * "***". An additional listener could not do this, because it can add stamps but not remove the original one.
 *
 * @internal
 */
final class ErrorDetails implements EventSubscriberInterface
{
    public static function getSubscribedEvents(mixed ...$arguments): array
    {
        // This is the priority of the replaced listener, which runs before the message is sent for a retry.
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

    /** Returns a copy of the stamp without the job's secrets, or the same stamp if it contains none. */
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

    /**
     * Copies the exception and its previous ones, with masked messages and without the arguments in stack traces.
     *
     * The copy is built from a new exception, because getTraceAsString() may contain secrets and has no setter. That
     * method therefore returns the trace of this call.
     */
    private static function maskException(?FlattenException $original, Job $job): ?FlattenException
    {
        if (!$original) {
            return null;
        }
        // The first frame is left out, because setTrace() rebuilds it from the file and line.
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
