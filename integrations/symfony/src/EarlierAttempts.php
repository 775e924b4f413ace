<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use JobQueue\JobInfo;
use JobQueue\RecordedException;
use JobQueue\Symfony\Pool\MissingOutcome;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

/**
 * Tells Messenger about the earlier attempts of a job that is delivered again.
 *
 * Messenger's own transports store a new envelope for each retry, with stamps for the retry count and the last error.
 * jobqueue keeps the original envelope, so this class rebuilds those stamps from the job's counters and history.
 *
 * Messenger cannot see an attempt fail if the process times out or crashes. After such an "abort", the next delivery
 * calls no handler. AbortMiddleware throws an error instead, so that Messenger's retry strategy applies.
 *
 * @internal
 */
final class EarlierAttempts
{
    /**
     * Adds the retry count and the last error, as Messenger would have done when sending the message for a retry.
     *
     * @param \Throwable|null $abort a timeout or crash that Messenger has yet to see, from unreportedAbort()
     */
    public static function withRetryStamps(Envelope $envelope, Job $job, ?JobInfo $info, ?\Throwable $abort): Envelope
    {
        // The store has counted an aborted attempt as a failure already, but Messenger is only about to see it. Crashes
        // (MessageCrashedException) have a counter of their own, so they need no correction.
        $retries = $job->failures - ($abort instanceof AttemptAbortedException ? 1 : 0);
        // `fence` counts all deliveries, whereas a manual retry of a failed job resets `deliveries` and `failures`. The
        // message then gets all of its retries again, so the count in its stored envelope is ignored.
        $wasRequeued = $job->fence > $job->deliveries;
        if ($wasRequeued || $retries) {
            $storedRetries = $wasRequeued ? 0 : RedeliveryStamp::getRetryCountFromEnvelope($envelope);
            $envelope = $envelope->with(new RedeliveryStamp($retries + $storedRetries));
        }
        $error = $info?->lastError;
        if ($retries && $error) {
            $envelope = $envelope->with(
                new ErrorDetailsStamp($error['class'] ?? AttemptAbortedException::class, 0, (string) $error['message']),
            );
        }

        return $envelope;
    }

    /**
     * Returns the error that this delivery must report instead of calling the handlers, or null. The causes are too
     * many crashes, or a last attempt that timed out, called exit() or got no outcome from its batch handler.
     */
    public static function unreportedAbort(Job $job, ?JobInfo $info, int $maxCrashes): ?\Throwable
    {
        $last = array_slice($info->history ?? [], -1)[0] ?? null;
        $outcome = $last['outcome'] ?? null;
        if ($maxCrashes && $job->crashes >= $maxCrashes) {
            $cause = isset($last['message']) ? " Last error: {$last['message']}" : '';

            return RecordedException::applyTrace(
                new MessageCrashedException("The process that handled the message crashed $job->crashes times.$cause"),
                $outcome === 'crashed' ? $info?->lastError : null,
            );
        }
        $class = $info->lastError['class'] ?? null;
        // The delivery that reports an abort adds no history entry, so the history still ends with the abort. It does
        // replace the job's last error, however. If the two classes differ, Messenger has already seen this abort.
        $wasReported = $class !== ($last['class'] ?? null);
        $message = match (true) {
            // Without failures, an abort in the history dates from before a manual retry.
            $job->failures === 0, $wasReported => null,
            $outcome === 'timed_out' => AttemptAbortedException::TIMED_OUT,
            $outcome === 'exited' => 'The handler ended its process, for example with exit().',
            $class === MissingOutcome::class => $info->lastError['message'] ?? '',
            default => null,
        };

        return $message === null
            ? null
            : RecordedException::applyTrace(new AttemptAbortedException($message), $info?->lastError);
    }
}
