<?php
// SPDX-License-Identifier: MIT
// Template for a sample that is the body of a handler. The job must complete.
// tests/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{AsJob, Bytes, DuplicateJob, Event, Job, JobInfo, NotRetryable, Queue, RetryAfter, State, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$pdo = tables(database($dsn));
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
$worker->handle("sample", function (Job $job, array $payload) use ($pdo): void {
    // SAMPLE
});
$queue->push("sample", ["id" => 1]);
run_all($worker, $queue);
check($pdo->query("SELECT count(*) FROM payments")->fetchColumn() == 1, "the payment was inserted");
