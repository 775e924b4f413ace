<?php
// SPDX-License-Identifier: MIT
// Template for a sample that starts a worker. It must complete the jobs pushed here.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$queue->push("invoice.send", ["invoice" => 6, "due" => $due]);
$queue->push("thumbnail.make", ["file" => "a.jpg"]);
$queue->push("log.trim");
$master = getmypid();
register_shutdown_function(function () use ($queue, $master): void {
    if (getmypid() !== $master) {
        return;
    }
    check($queue->stats("default")->backlog === 0 && !$queue->jobs(state: 'dead'), "all jobs are done");
});
// SAMPLE
