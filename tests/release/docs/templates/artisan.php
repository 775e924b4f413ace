<?php
// SPDX-License-Identifier: MIT
// Template for a console script next to worker.php, run as `artisan stats`.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
@symlink("examples/php/worker.php", "worker.php");
$argv = ["artisan", "stats"];
// SAMPLE
