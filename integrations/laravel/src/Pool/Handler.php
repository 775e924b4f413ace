<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Pool;

use JobQueue\Job as Native;
use JobQueue\JobInfo;

/**
 * The handler that JobQueue\Worker calls for every Laravel job.
 *
 * @internal
 */
final class Handler
{
    /**
     * @param \Closure(Native): mixed $process
     * @param \Closure(JobInfo, ?\Throwable): void $failed
     */
    public function __construct(private readonly \Closure $process, private readonly \Closure $failed) {}

    public function __invoke(Native $job): mixed
    {
        return ($this->process)($job);
    }

    public function failed(JobInfo $info, ?\Throwable $e): void
    {
        ($this->failed)($info, $e);
    }
}
