<?php

// SPDX-License-Identifier: MIT

use JobQueue\{ActionIncomplete, Queue, State};

$queue = new Queue();
$job = $queue->find($_GET['id']);
if ($job?->name !== 'document.process' || $job->payload['tenant'] !== $_GET['tenant']) {
    http_response_code(404);
    exit("no such document\n");
}

if ($_SERVER['REQUEST_METHOD'] === 'DELETE') {
    try {
        $queue->cancel($job->id);
    } catch (ActionIncomplete) {
        // The job has ended already, for example after an earlier click.
    }
    $job = $queue->find($job->id);
}

if ($job->state === State::Done) {
    $answer = ['state' => 'done', 'summaries' => $job->result];
} elseif ($job->state === State::Dead) {
    $answer = ['state' => $job->reason === 'cancelled' ? 'cancelled' : 'failed'];
} else {
    $flowId = $queue->steps($job->id)[0]['flowId'] ?? null; // null until the job has called its pages
    $flow = $flowId === null ? null : $queue->findFlow($flowId);
    $answer = ['state' => 'working', 'percent' => (int) $flow?->progress];
}

header('Content-Type: application/json');
echo json_encode($answer), "\n";
