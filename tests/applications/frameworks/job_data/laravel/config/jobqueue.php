<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

return ['dsn' => env('JOBQUEUE_DSN'), 'job_log_channels' => ['payments']];
