<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

require __DIR__ . '/job.php';

$worker = new JobQueue\Worker(new JobQueue\Queue(), timeout: 900);
$worker->handle('record', fn($job, $name) => run_job($name));

return $worker;
