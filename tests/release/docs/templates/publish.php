<?php
// SPDX-License-Identifier: MIT
// Template for the versioning sample: updates of one record are redelivered, repeated and out of order.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\Worker;

require getenv('JOBQ_DOCS') . '/start.php';
require getenv('JOBQ_DOCS') . '/versioned-service.php';
$search = new VersionedService();
$worker = new Worker($queue, processes: 0, tries: 1, output: "quiet");
// SAMPLE
$queue->push("profile.publish", ["id" => 3, "version" => 1]);
// This extra delivery gives the oldest update the highest fencing token (delivery counter). A
// sample that used the token as the record's version would therefore keep the oldest update.
$queue->reserve()->release(0);
foreach ([3, 3, 2] as $version) {
    $queue->push("profile.publish", ["id" => 3, "version" => $version]);
}
run_all($worker, $queue);
check($search->documents["profiles/3"]["version"] === 3, "the service has the newest update");
