<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Job;
use JobQueue\PayloadException;
use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/**
 * Stores the outcome of a child message.
 *
 * @internal
 */
final class ChildResult
{
    /** Returns the first non-null value that the message's handlers have returned. */
    public static function of(Envelope $envelope): mixed
    {
        return array_reduce(
            $envelope->all(HandledStamp::class),
            static fn(mixed $result, HandledStamp $handled) => $result ?? $handled->getResult(),
        );
    }

    /** Ends the child's job with its handler's result, or as failed if its last attempt has thrown $error. */
    public static function store(JobStamp $stamp, Job $job, Envelope $envelope, ?\Throwable $error): void
    {
        try {
            $stamp->result = $stamp->transport->stepValues()->pack(self::of($envelope));
            if ($error !== null) {
                // If the handler had asked Steps to undo its work, that has already happened.
                $job->fail($error, undo: false);
            } elseif ($stamp->workerStoresResult) {
                $job->delete(); // This ends the job as done. jobqueue:work then stores $stamp->result itself.
            } else {
                $job->done($stamp->result);
            }
        } catch (PayloadException $e) {
            $job->fail($e, undo: false);
        }
    }
}
