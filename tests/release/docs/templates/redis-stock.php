<?php

// SPDX-License-Identifier: MIT
// Template for a sample whose handler updates a stock in Redis. The same job id runs twice.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{Job, Queue, Worker};

require getenv('JOBQ_DOCS') . '/application.php';
$queue = new Queue(getenv('JOBQUEUE_DSN') . '?prefix=docs_' . getmypid());
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
// SAMPLE
$worker->handle("stock.check", function (Job $job): void {
    $left = $job->executeFenced(["return tonumber(redis.call('HGET', KEYS[1] .. ':stock', 'lamp'))"]);
    check($left === -2, "the stock was reduced by two");
});
foreach ([1, 2] as $run) {
    $queue->push("stock.take", ["item" => "lamp", "count" => 2], id: "order-7");
    run_all($worker, $queue);
}
$queue->push("stock.check");
run_all($worker, $queue);
