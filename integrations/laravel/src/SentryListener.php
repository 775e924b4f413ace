<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobTimedOut;
use Illuminate\Queue\TimeoutExceededException;
use Illuminate\Queue\Worker;

/**
 * Tags Sentry's events with the job, and sends timeouts, which do not reach Laravel's exception handler.
 *
 * @internal
 */
final class SentryListener
{
    /** Call this after Sentry's provider has booted, because its own listener creates the job's scope. */
    public static function listen(Dispatcher $events): void
    {
        $events->listen(static function (JobProcessing $event): void {
            if (($job = $event->job) instanceof Job || $job instanceof DeadJob) {
                $tags =
                    $job->payload()['jobqueue']['tags'] ??
                    JobOptions::storableTags((array) ($job->payload()['tags'] ?? []));
                \Sentry\configureScope(
                    fn($scope) => $scope->setTags([
                        'job.name' => $job->resolveName(),
                        'job.tags' => implode(',', $tags) ?: '-',
                    ]),
                );
            }
        });
        $events->listen(static function (JobTimedOut $event): void {
            $job = $event->job;
            // In the excluded cases the worker throws the timeout, so the exception handler reports it.
            if (
                $job instanceof Job &&
                (Worker::$killOnTimeout ?? true) &&
                !($job->previousAttempt && $job->hasFailed())
            ) {
                \Sentry\captureException($job->timeoutError ?? TimeoutExceededException::forJob($job));
            }
        });
    }
}
