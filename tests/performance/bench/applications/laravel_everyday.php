<?php

/* SPDX-License-Identifier: MIT
 *
 * Artisan loads this file while it boots, and twice while it caches the routes for laravel_everyday_request.php.
 */
use Illuminate\Support\Facades\Route;

require_once __DIR__ . '/laravel_everyday_jobs.php';

Route::get('/nothing', 'EverydayController@nothing');
Route::get('/size', 'EverydayController@size');
Route::get('/measure/{action}/{server}', 'EverydayController@measure');
