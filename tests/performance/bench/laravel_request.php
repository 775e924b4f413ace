<?php

/* SPDX-License-Identifier: MIT
 *
 * A php-fpm request that boots Laravel, dispatches one job and prints how many milliseconds the dispatch took.
 */
require getenv('BENCH_APP') . '/vendor/autoload.php';
$app = require getenv('BENCH_APP') . '/bootstrap/app.php';
$app->instance('request', Illuminate\Http\Request::capture());
$app->make(Illuminate\Contracts\Http\Kernel::class)->bootstrap();
config(['database.connections.bench.options.' . PDO::ATTR_PERSISTENT => true]);

$start = hrtime(true);
Fixtures\EmptyJob::dispatch()->onConnection(getenv('BENCH_CONNECTION'));
echo (hrtime(true) - $start) / 1e6;
