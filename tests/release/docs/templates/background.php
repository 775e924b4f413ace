<?php
// SPDX-License-Identifier: MIT
// Template for a sample that waits for a job's result while a worker runs in another process.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
// JOBQ_DOCS is the path of this directory.
use JobQueue\{Job, Queue, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
$code = <<<'CODE'
    exit((new JobQueue\Worker(new JobQueue\Queue()))
        ->handle('report.make', function ($job, $payload) {
            $job->progress(40, 'pages');
            return ['file' => "report-$payload[year].pdf"];
        })
        ->run(maxJobs: 1));
    CODE;
$process = proc_open(['php', '-r', $code], [STDIN, STDOUT, STDERR], $pipes);
// SAMPLE
check($result === ['file' => 'report-2026.pdf'] && proc_close($process) === 0, 'wait() returned the result');
