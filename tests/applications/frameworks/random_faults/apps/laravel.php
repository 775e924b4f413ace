<?php

/* SPDX-License-Identifier: MIT
 *
 * The trial's jobs and producer in the Laravel suite's application.
 */

namespace Trial;

use Illuminate\Bus\Batchable;
use Illuminate\Contracts\Cache\Repository;
use Illuminate\Contracts\Queue\{ShouldBeUnique, ShouldQueue};
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\{Artisan, Bus, Cache, DB};

require __DIR__ . '/workload.php';

class Work implements ShouldQueue
{
    use Batchable;
    use Queueable;

    /** Tries are unlimited by default, because crashes and outages use them up too. */
    public function __construct(public string $name, public int $tries = 0) {}

    public function handle(): void
    {
        perform($this->name);
    }
}

class UniqueWork extends Work implements ShouldBeUnique
{
    /** Laravel's database lock counts as held if an outage fails its INSERT, which silently drops the job. */
    public function uniqueVia(): Repository
    {
        return Cache::store('file');
    }

    public function uniqueId(): string
    {
        return basename($this->name, '.duplicate');
    }

    public function handle(): void
    {
        if ($this->name === $this->uniqueId()) {
            self::dispatch("$this->name.duplicate");
        }
        parent::handle();
    }
}

function dispatch_job(string $name): void
{
    DB::disconnect(); /* as the end of a request does */
    $members = [new Work("$name.0"), new Work("$name.1"), new Work("$name.2")];
    $callback = static fn() => \Trial\note('callback', $name);
    match (kind_of($name)) {
        'once' => Work::dispatch($name, tries: 1),
        'doomed' => Work::dispatch($name, tries: 3),
        'delayed' => Work::dispatch($name)->delay(DELAY_SECONDS),
        'unique' => UniqueWork::dispatch($name),
        'chain' => Bus::chain($members)->dispatch(),
        'batch' => Bus::batch($members)->then($callback)->dispatch(),
        'committed', 'rolledback' => in_transaction($name, DB::connection(), function () use ($name) {
            DB::table('orders')->insert(['name' => $name]);
            $job = new Work($name);
            // On Redis, a rollback discards a job only if it asks for that.
            if (kind_of($name) === 'rolledback' && config('queue.connections.tested.dsn')) {
                $job->afterCommit();
            }
            dispatch($job);
        }),
        default => Work::dispatch($name),
    };
}

Artisan::command('trial:produce {names*}', fn(array $names) => produce($names, dispatch_job(...)));
