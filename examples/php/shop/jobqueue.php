<?php

// SPDX-License-Identifier: MIT
// Returns the worker for vendor/bin/jobqueue.

declare(strict_types=1);

return Shop\Services::create()->get(JobQueue\Worker::class);
