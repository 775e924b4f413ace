<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// The PHP applications load this file while they boot. A deployment replaces the marker with the release's number.

function run_job(string $name): void
{
    $site = getenv('SITE');
    file_put_contents("$site/ledger", "@RELEASE@ $name\n", FILE_APPEND);
    while ($name === 'long' && !file_exists("$site/gate")) {
        usleep(50_000);
    }
    if ($name === 'leak') {
        $GLOBALS['leak'] = str_repeat('x', 100 << 20);
    }
}
