<?php
// SPDX-License-Identifier: MIT
// Template for a sample whose handler updates the stock table in the queue's database.
// tests/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$pdo = tables(database($dsn));
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
// SAMPLE
$queue->push("stock.take", ["item" => "lamp", "count" => 2]);
run_all($worker, $queue);
check($pdo->query("SELECT on_hand FROM stock")->fetchColumn() == 7, "the stock was reduced by two");
