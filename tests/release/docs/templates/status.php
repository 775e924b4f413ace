<?php
// SPDX-License-Identifier: MIT
// Template for an endpoint that reports the status of the job in $_GET['id']. It is called for each state.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
require getenv('JOBQ_DOCS') . '/start.php';

function request(string $id): void
{
    $_GET['id'] = $id;
    // SAMPLE
    echo "\n";
}

ob_start(); // header() must precede all output
$id = $queue->push('report.make', track: true);
request($id);
$job = $queue->reserve();
$job->progress(40);
request($id);
$job->done(['file' => 'report-2026.pdf']);
request($id);

$id = $queue->push('report.make', track: true);
$queue->reserve()->fail('no data');
request($id);

$id = $queue->push('report.make', track: true);
$queue->cancel($id);
request($id);
request('no-such-job');
