<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

use Illuminate\Http\RedirectResponse;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Route;

Route::view('/login', 'login')->name('login');

Route::post('/login', function (Request $request): RedirectResponse {
    abort_unless(Auth::attempt($request->only('name', 'password')), 422);
    $request->session()->regenerate();

    return redirect()->intended();
});
