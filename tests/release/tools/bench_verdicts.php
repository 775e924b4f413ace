<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: bench_verdicts.php RELATION FIGURES BASELINE (see bench.bats)
 */
require __DIR__ . '/../../performance/bench/results.php';

define('TARGETS', ['figure' => ['figure', 'ms', 'baseline', $argv[1], 2]]);

$rows = evaluate(array_filter(['figure' => json_decode($argv[2]), 'baseline' => json_decode($argv[3])]), 'redis');
preg_match_all('/invalid|not met|met/', table($rows) . markdown($rows), $verdicts);
echo implode(', ', [...$verdicts[0], json_encode($rows['figure']['met'])]);
