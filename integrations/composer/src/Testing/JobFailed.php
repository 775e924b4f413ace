<?php

// SPDX-License-Identifier: MIT

declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\JobInfo;

/** A job failed without an exception: for example, it has no handler, or its handler called Job::fail(). */
final class JobFailed extends \RuntimeException
{
    /** @param JobInfo $job the job after the failure */
    public function __construct(public readonly JobInfo $job)
    {
        $cause = implode(': ', array_filter([$job->reason, $job->lastError['message'] ?? null]));
        parent::__construct(
            "job $job->name failed: " . ($cause ?: "the worker has no handler for this name and version $job->version"),
        );
    }
}
