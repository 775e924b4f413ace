<?php

// SPDX-License-Identifier: MIT
// Usage: failure_logger.php DSN PROCESSES TIMEOUT_GRACE LOG_FILE
// A worker with failing handlers for test_failure_logger.py. Monolog writes JSON lines, but only when it is flushed.
use JobQueue\{FailureLogger, Job, Queue, RetryAfter, Worker};
use Monolog\Formatter\JsonFormatter;
use Monolog\Handler\{BufferHandler, StreamHandler};
use Monolog\Logger;

require 'Monolog/autoload.php';
require __DIR__ . '/../../../integrations/composer/src/FailureLogger.php';

[, $dsn, $processes, $grace, $path] = $argv;
$file = (new StreamHandler($path))->setFormatter(new JsonFormatter());

$worker = new Worker(new Queue($dsn), processes: (int) $processes, tries: 1, backoff: 0, timeoutGrace: (float) $grace);
$worker->handle('throws', fn() => throw new DomainException("no\nstock"));
$worker->handle('limited', fn() => throw new RetryAfter(60));
$worker->handle('sleeps', fn() => sleep(60), timeout: 1);
$worker->handle(
    'hangs',
    function (): void {
        pcntl_sigprocmask(SIG_BLOCK, [SIGURG]);
        sleep(60);
    },
    timeout: 1,
);
$worker->handle('crashes', fn() => posix_kill(getmypid(), SIGKILL));
$worker->handle('exits', fn(Job $job) => $job->attempt > 1 || exit(3), tries: 2);
FailureLogger::attach($worker, new Logger('app', [new BufferHandler($file)]));
$worker->run(stopWhenEmpty: true);
