<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use Symfony\Component\ErrorHandler\Exception\FlattenException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;

/**
 * Masks revealed secrets in the errors that Messenger adds to a retried or failed message. They become part of the
 * payload, which the library stores as it is.
 *
 * @internal
 */
final class ErrorDetails
{
    public static function mask(Envelope $envelope): Envelope
    {
        $job = $envelope->last(JobStamp::class)?->job;
        if (!$job) {
            return $envelope;
        }
        $masked = $envelope->withoutAll(ErrorDetailsStamp::class);
        foreach ($envelope->all(ErrorDetailsStamp::class) as $stamp) {
            $text = serialize($stamp);
            if ($job->mask($text) !== $text) {
                $stamp = new ErrorDetailsStamp(
                    $stamp->getExceptionClass(),
                    $stamp->getExceptionCode(),
                    $job->mask($stamp->getExceptionMessage()),
                    self::maskException($stamp->getFlattenException(), $job),
                );
            }
            $masked = $masked->with($stamp);
        }

        return $masked;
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
            ->setMessage($job->mask($original->getMessage()))
            ->setFile($original->getFile())
            ->setLine($original->getLine())
            ->setTrace($frames, $original->getFile(), $original->getLine())
            ->setPrevious(self::maskException($original->getPrevious(), $job));
    }
}
