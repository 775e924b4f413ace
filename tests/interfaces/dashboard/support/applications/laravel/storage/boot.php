<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// The service provider of the Laravel suite's fixtures runs this file in its boot().

use App\Models\User;
use Illuminate\Support\Facades\Gate;

// `artisan optimize` boots the application several times.
require_once __DIR__ . '/jobs.php';

Gate::define('viewJobQueue', fn(User $user): bool => in_array($user->name, ['support', 'admin'], true));
Gate::define('changeJobQueue', fn(User $user): bool => $user->name === 'admin');
