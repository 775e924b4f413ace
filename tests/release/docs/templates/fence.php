<?php
// SPDX-License-Identifier: MIT
// Template for the fencing token sample: a redelivered job, followed by a job with a lower token.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\Worker;

require getenv('JOBQ_DOCS') . '/start.php';
require getenv('JOBQ_DOCS') . '/versioned-service.php';
$storage = new VersionedService();
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
// SAMPLE
$first = $queue->push("report.build", ["month" => 1]);
$earlierAttempt = $queue->reserve();
$earlierAttempt->release(0);
$queue->push("report.build", ["month" => 2]);
run_all($worker, $queue);
check(count($storage->documents) === 2, "both reports are stored");
check($storage->versions["reports/$first"] > $earlierAttempt->fence, "the earlier attempt cannot overwrite its report");
