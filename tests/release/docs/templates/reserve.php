<?php
// SPDX-License-Identifier: MIT
// Template for a sample that reserves jobs itself. It must complete the jobs pushed here.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$queue->push("mail.send", ["to" => 7], queue: "mail");
$queue->push("mail.send", ["to" => 8], queue: "mail");
// SAMPLE
check($queue->stats("mail")->backlog === 0 && !$queue->jobs(state: 'dead'), "all jobs are done");
