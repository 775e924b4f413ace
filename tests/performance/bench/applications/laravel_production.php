<?php

/* SPDX-License-Identifier: MIT
 *
 * The job and the route of production.php. Laravel loads this file while it boots.
 */
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Events\WorkerStarting;
use Illuminate\Support\Facades\{DB, Event, Route};

require __DIR__ . '/../benchmark.php';

/* Sleeps, and then records its number and the milliseconds from its creation to its start. */
final class TimedJob implements ShouldQueue
{
    use Queueable;

    private int $createdAt;

    public function __construct(public int $number, private int $microseconds = 10_000)
    {
        $this->createdAt = hrtime(true);
    }

    public function handle(): void
    {
        $wait = (hrtime(true) - $this->createdAt) / 1e6;
        usleep($this->microseconds);
        file_put_contents(storage_path('ledger'), "$this->number $wait\n", FILE_APPEND);
    }

    public function dispatchAs(string $kind): void
    {
        match ($kind) {
            'none' => null,
            'plain', 'limited' => dispatch($this),
            'grouped' => dispatch($this)->onGroup('shop:' . $this->number % 20),
            'delayed' => dispatch($this)->delay(2),
            'transaction' => DB::transaction(fn() => $this->dispatchAs('plain')),
        };
    }
}

/* The store keeps the port that its connection had before the application booted. */
if ($port = getenv('BENCH_CACHE_PORT')) {
    $connection = config('cache.default') === 'redis' ? 'redis.cache' : 'connections.' . config('database.default');
    config(["database.$connection.port" => $port]);
}

Event::listen(fn(WorkerStarting $event) => touch(storage_path('started-' . getmypid())));

/* Returns the milliseconds of the dispatch. With the pid of the server, also returns the server's CPU time for it. */
Route::get('/dispatch/{kind}/{number}/{server?}', function (string $kind, int $number, ?int $server = null) {
    if (!opcache_get_status(false)) {
        throw new RuntimeException('OPcache is off in php-fpm');
    }
    /* Requests use the database anyway, so connecting to it is not a cost of the dispatch. */
    DB::table('users')->find(1);
    $serverCpu = function () use ($server): float {
        usleep(3_000); /* Linux updates the CPU time of another process when that goes to sleep */
        return Proc::totalCpu($server) * 1000;
    };
    $cpu = $server ? $serverCpu() : null;
    $start = hrtime(true);
    (new TimedJob($number))->dispatchAs($kind);
    return ['time' => (hrtime(true) - $start) / 1e6, 'cpu' => $server ? $serverCpu() - $cpu : null];
});
