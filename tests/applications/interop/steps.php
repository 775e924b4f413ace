<?php

/* SPDX-License-Identifier: MIT
 *
 * The PHP side of test_steps_across_languages.py. Usage: steps.php DSN
 * Works on the queue "php" until it is terminated.
 */
use JobQueue\{ChildFailed, Job, Queue, Worker};

$queue = new Queue($argv[1]);
$worker = new Worker($queue, processes: 1, tries: 1, output: 'quiet', maxTime: 120);
$worker->handle('php.double', fn(Job $job, array $payload) => 2 * $payload['n']);
$worker->handle('php.broken', fn() => throw new DomainException('no stock'));
$worker->handle('php.parent', function (Job $job, array $payload) use ($queue): array {
    $price = $job->call('price', 'python.price', ['cents' => $payload['cents']], queue: 'python');
    try {
        $job->call('broken', 'python.price', ['cents' => -1], queue: 'python');
    } catch (ChildFailed $failure) {
        $reason = $failure->reason;
    }
    $job->step('tell', fn() => $queue->signal($payload['listener'], 'from-php', ['ok' => true]));
    return [$price, $reason ?? null, $job->waitFor('from-python')];
});
exit($worker->run('php'));
