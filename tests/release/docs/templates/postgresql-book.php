<?php
// SPDX-License-Identifier: MIT
// Template for a sample whose handler records an invoice in the queue's database.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$pdo = tables(database($dsn));
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
// SAMPLE
$queue->push("invoice.book", $invoice);
run_all($worker, $queue);
check($pdo->query("SELECT sum(amount) FROM ledger")->fetchColumn() == 120, "the invoice is booked");
