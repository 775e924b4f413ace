<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\Job;
use JobQueue\JobInfo;
use JobQueue\RecordedException;
use JobQueue\Symfony\AttemptAbortedException;
use JobQueue\Symfony\MessageCrashedException;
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
 * The delivery after an abort only reports it: AbortMiddleware throws instead of calling the handlers, so that
 * Messenger's retry strategy applies. That delivery replaces the job's lastError, but adds neither a failure nor a
 * history entry. Each row shows what a delivery finds, the retry count that Messenger gets, and what happens then:
 *
 *     delivery  failures  history    lastError                retry count  outcome
 *     1         0         empty      none                     0            the handler times out
 *     2         1         timed_out  the timeout              0            the abort is reported, and Messenger retries
 *     3         1         timed_out  AttemptAbortedException  1            the handler runs again
 *
 * Crashes are counted apart from failures, and are reported only once there have been $maxCrashes of them.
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
        // In delivery 2, `failures` includes the abort that Messenger is only about to see. It never includes crashes.
        $retries = $job->failures - ($abort instanceof AttemptAbortedException ? 1 : 0);
        // `fence` and `deliveries` both count deliveries, but a manual retry of a failed job resets the latter. The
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
        // This tells delivery 3 from delivery 2: lastError is no longer the error in the history.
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
