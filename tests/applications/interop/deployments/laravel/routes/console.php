<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Support\Facades\Artisan;

require_once dirname(__DIR__) . '/job.php';

if (!class_exists(Record::class)) {
    final class Record implements ShouldQueue
    {
        public function __construct(private string $name) {}

        public function handle(): void
        {
            run_job($this->name);
        }
    }
}

Artisan::command('app:push {name}', function (string $name): void {
    dispatch(new Record($name));
});
