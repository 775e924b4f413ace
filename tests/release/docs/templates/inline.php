<?php
// SPDX-License-Identifier: MIT
// Template for a sample that pushes jobs or configures $worker. Every job then runs in this process.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
$worker->resolver(fn (string $name): callable => $handler);
$queue->push("thumbnail.make", ["file" => "a.jpg"], queue: "mail");
// SAMPLE
run_all($worker, $queue);
