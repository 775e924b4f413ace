<?php

/* SPDX-License-Identifier: MIT
 *
 * The web requests of everyday.php, with the application in $BENCH_APP.
 */
use Illuminate\Support\Facades\{Bus, DB, Queue};

/* All requests but the first use the database anyway. */
final class EverydayController
{
    public function nothing(): array
    {
        return [];
    }

    public function size(): array
    {
        DB::table('users')->find(1);
        Queue::size();
        return [];
    }

    /* Returns the milliseconds of CPU time that the server with this pid takes for the action. */
    public function measure(string $action, int $server): array
    {
        require_once __DIR__ . '/../benchmark.php';
        require_once __DIR__ . '/laravel_everyday_jobs.php';
        DB::table('users')->find(1);
        $serverCpu = function () use ($server): float {
            usleep(3_000); /* Linux updates the CPU time of another process when that goes to sleep */
            return Proc::totalCpu($server) * 1000;
        };
        $isStock = !extension_loaded('jobqueue');
        $before = $serverCpu();
        match ($action) {
            'batch' => Bus::batch(array_map(fn() => new ImportRows(), range(1, 1000)))->dispatch(),
            'delayed' => Bus::batch(array_map(fn() => (new ImportRows())->delay(600), range(1, 1000)))->dispatch(),
            'size_read' => Queue::size(),
            'unique' => dispatch($isStock ? new LockedImport(uniqid()) : new UniqueImport(uniqid())),
            'debounced' => dispatch($isStock ? new LockedImport(uniqid()) : new DebouncedImport(uniqid())),
        };
        return ['cpu' => $serverCpu() - $before];
    }
}

require getenv('BENCH_APP') . '/public/index.php';
