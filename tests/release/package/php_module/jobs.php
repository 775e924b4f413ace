<?php
// SPDX-License-Identifier: MIT
// The commands of an application with one job, on the store in the environment variable DSN.
use JobQueue\{Console, Queue, Worker};

$worker = new Worker(new Queue(getenv('DSN')), processes: 2);
$worker->handle('example', function (): void {});

exit(Console::run($argv, $worker));
