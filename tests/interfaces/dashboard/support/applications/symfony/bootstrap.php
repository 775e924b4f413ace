<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// Returns the kernel. The vendor directory is that of the Symfony suite's application.

$loader = require __DIR__ . '/vendor/autoload.php';
$loader->setPsr4('App\\', __DIR__ . '/src');

return new App\Kernel('prod', debug: false);
