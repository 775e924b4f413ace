<?php
// SPDX-License-Identifier: MIT
// Provides a running job, for samples that show a part of a handler.
$queue = new JobQueue\Queue();
$queue->push('sample');
$job = $queue->reserve();
// SAMPLE
$job->release();
