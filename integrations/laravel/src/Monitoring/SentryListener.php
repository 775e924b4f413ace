<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Monitoring;

use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobTimedOut;
use Illuminate\Queue\TimeoutExceededException;
use JobQueue\Laravel\Failure\DeadJob;
use JobQueue\Laravel\Job;
use Sentry\State\Scope;

/**
 * Tags Sentry's events with the job, and sends timeouts, which do not reach Laravel's exception handler.
 *
 * @internal
 */
final class SentryListener
{
    /** This must run after Sentry's own listener, which creates the job's scope. */
    public static function addTags(JobProcessing $event): void
    {
        $job = $event->job;
        if (!($job instanceof Job || $job instanceof DeadJob)) {
            return;
        }

        /** @var list<string> $jobTags */
        $jobTags = $job instanceof Job ? $job->native()->tags : $job->info->options['tags'] ?? [];
        $sentryTags = ['job.name' => $job->resolveName(), 'job.tags' => implode(',', $jobTags) ?: '-'];
        \Sentry\configureScope(fn(Scope $scope) => $scope->setTags($sentryTags));
    }

    public static function reportTimeout(JobTimedOut $event): void
    {
        $job = $event->job;
        if (!($job instanceof Job)) {
            return;
        }

        // In two cases the worker throws the timeout, so the exception handler reports it: if timeouts do not kill the
        // process, and if a later worker finds that the previous attempt timed out and fails the job for it.
        $processSurvives = !Job::timeoutKillsProcess();
        $failsAtNextDelivery = $job->standsForPreviousAttempt && $job->hasFailed();
        if (!$processSurvives && !$failsAtNextDelivery) {
            \Sentry\captureException($job->timeoutError ?? TimeoutExceededException::forJob($job));
        }
    }
}
