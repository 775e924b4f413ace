<?php

/* SPDX-License-Identifier: MIT
 *
 * The Laravel jobs of cases.py. The application runs this file while it boots.
 */

use Illuminate\Contracts\Queue\Interruptible;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Support\Facades\{Artisan, DB, Event, Queue};

const SIGNAL_NAMES = [SIGTERM => 'TERM', SIGINT => 'INT', SIGUSR1 => 'USR1', SIGALRM => 'ALRM'];

function note(string $text): void
{
    file_put_contents(storage_path('ledger'), "$text\n", FILE_APPEND);
}

class SignalledJob implements ShouldQueue
{
    public function __construct(private string $kind) {}

    public function handle(): void
    {
        $this->{$this->kind}();
        wait_for_gate();
        note('finished');
    }

    private function wait(): void
    {
        note('started');
    }

    private function sleep(): void
    {
        note('started');
        sleep(3600);
        note('woke');
    }

    private function trap(): void
    {
        foreach (SIGNAL_NAMES as $number => $name) {
            pcntl_signal($number, fn() => note("trapped $name"));
        }
        note('started');
    }

    private function command(): void
    {
        Artisan::call('signals:trap');
    }

    private function watch(): void
    {
        note('started');
        while (!app('queue.worker')->shouldQuit) {
            usleep(20_000);
        }
        note('shouldQuit');
    }

    private function quit(): void
    {
        note('started');
        app('queue.worker')->shouldQuit = true;
    }

    private function subprocess(): void
    {
        proc_close(proc_open([getenv('SIGNALS_SUBPROCESS')], [], $pipes));
    }
}

if (interface_exists(Interruptible::class)) {
    class InterruptibleJob extends SignalledJob implements Interruptible
    {
        public function interrupted(int $signal): void
        {
            note('interrupted ' . SIGNAL_NAMES[$signal]);
        }
    }
}

if (getenv('EVENTS')) {
    foreach (['JobTimedOut', 'WorkerInterrupted', 'WorkerPausing', 'WorkerResuming', 'WorkerStopping'] as $name) {
        Event::listen("Illuminate\\Queue\\Events\\$name", fn($e) => note(trim("$name " . ($e->reason->value ?? ''))));
    }
}

Artisan::command('signals:trap', function () {
    $this->trap(SIGTERM, fn() => note('trapped TERM'));
    note('started');
    wait_for_gate();
});

Artisan::command('signals:push {kind}', function (string $kind) {
    Queue::push($kind === 'interruptible' ? new InterruptibleJob('wait') : new SignalledJob($kind));
});

Artisan::command('signals:state', function () {
    echo DB::table('failed_jobs')->exists() ? 'failed' : (Queue::size() ? 'queued' : 'done');
});
