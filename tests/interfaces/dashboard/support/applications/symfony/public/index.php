<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

use Symfony\Component\HttpFoundation\Request;

$kernel = require dirname(__DIR__) . '/bootstrap.php';
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
