<?php
// SPDX-License-Identifier: MIT
// Template for a worker whose children connect to shop.db. It must complete the job pushed here.
use JobQueue\{Job, Worker};

require getenv('JOBQ_DOCS') . '/start.php';
(new PDO('sqlite:shop.db'))->exec('CREATE TABLE IF NOT EXISTS carts (expired boolean)');
$queue->push("carts.clean");
$master = getmypid();
register_shutdown_function(function () use ($queue, $master): void {
    if (getmypid() !== $master) {
        return;
    }
    check($queue->stats("default")->backlog === 0 && !$queue->jobs(state: 'dead'), "the job is done");
});
// SAMPLE
