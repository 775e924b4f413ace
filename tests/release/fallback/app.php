<?php
// SPDX-License-Identifier: MIT
// The application of test_loading.py. It appends what happens to the file "ledger".
$record = fn($text) => file_put_contents('ledger', "$text\n", FILE_APPEND);
$loadedBy = getmypid();
$queue = new JobQueue\Queue();
$worker = new JobQueue\Worker($queue);
$worker->handle('origin', fn() => $record($loadedBy === getmypid() ? 'loaded' : 'forked'));
$worker->handle('arguments', fn() => $record(json_encode([ini_get('precision'), ...array_slice($argv, 1)])));
if ($argv[1] === 'push') {
    $queue->push('origin');
}
exit($argv[1] === 'work' ? JobQueue\Console::run($argv, $worker) : $worker->run(stopWhenEmpty: true));
