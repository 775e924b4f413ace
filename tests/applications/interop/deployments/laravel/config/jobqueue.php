<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

$options = json_decode(env('POOL_OPTIONS'), true);

return ['store' => 'database', 'pools' => ['main' => $options, 'mail' => ['queues' => ['mail']] + $options]];
