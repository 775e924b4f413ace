<?php

// SPDX-License-Identifier: MIT

$tenant = $_GET['tenant']; // a real application takes this from the user's session
$pages = explode("\n", rtrim(file_get_contents('php://input')));

$queue = new JobQueue\Queue(); // uses $JOBQUEUE_DSN
$id = $queue->push(
    'document.process',
    ['tenant' => $tenant, 'pages' => $pages],
    group: "tenant:$tenant",
    priority: 1, // ahead of the tenant's pages, which have 0
    track: true,
);

echo $id, "\n";
