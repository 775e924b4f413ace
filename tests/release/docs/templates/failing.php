<?php
// SPDX-License-Identifier: MIT
// Template for a sample that registers a failure hook for a handler that always throws.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$handler = fn () => throw new DomainException("no such customer");
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
$queue->push("invoice.send", ["invoice" => 7]);
// SAMPLE
$worker->run(stopWhenEmpty: true);
check($mails === ["invoice 7: attempts_exhausted: no such customer"], "the hook has run");
