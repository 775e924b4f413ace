<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

use App\Models\User;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Schema;

Artisan::command('shop:users', function (): void {
    foreach (['customer', 'support', 'admin'] as $name) {
        User::query()->create(['name' => $name, 'email' => "$name@example.com", 'password' => $name]);
    }
});

Artisan::command('shop:dispatch {job} {customer}', function (string $job, int $customer): void {
    dispatch(new $job($customer));
});

Artisan::command('shop:break-cache', function (): void {
    Schema::drop('cache');
});
