<?php
// SPDX-License-Identifier: MIT
// The PHP worker of upgrade.bash.
$worker = new JobQueue\Worker(new JobQueue\Queue());
$worker->handle('long', fn () => passthru('./long-job'));

exit(JobQueue\Console::run($argv, $worker));
