<?php
// SPDX-License-Identifier: MIT
// Pushes a job to the default store. It names no superglobal, so PHP does not fill them by itself.
try {
    (new JobQueue\Queue())->push('job');
    echo 'pushed';
} catch (Throwable $e) {
    echo $e->getMessage();
}
