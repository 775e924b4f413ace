<?php
// SPDX-License-Identifier: MIT
// Runs the guide's saga for tests/docs/test_saga.py, which describes the files "faults" and "calls".
use JobQueue\{Job, Queue, Worker};

function shop(string $action, int $order): void
{
    $earlierCalls = substr_count(file_get_contents('calls'), $action);
    file_put_contents('calls', "$action\n", FILE_APPEND);
    match (json_decode(file_get_contents('faults'), true)[$action][$earlierCalls] ?? null) {
        'throw' => throw new RuntimeException("cannot $action"),
        'kill' => exec('kill -KILL ' . getmypid()),
        null => null,
    };
}

// SAMPLE
$worker = new Worker(new Queue(), processes: 1, tries: 2, backoff: 0);
exit($worker->handle('order.place', placeOrder(...))->run(stopWhenEmpty: true));
