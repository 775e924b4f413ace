<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

return [
    'channels' => [
        'audit' => ['driver' => 'single', 'path' => storage_path('audit.log')],
        'payments' => ['driver' => 'single', 'path' => storage_path('payments.log')],
    ],
];
