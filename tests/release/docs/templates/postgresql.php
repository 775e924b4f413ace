<?php
// SPDX-License-Identifier: MIT
// Template that provides a queue and the application's tables on PostgreSQL.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$pdo = tables(database($dsn));
// SAMPLE
