<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Console\Command;
use JobQueue\Console;
use JobQueue\Worker;
use Symfony\Component\Console\Attribute\AsCommand;

/** `jobqueue serve` for a connection in config/queue.php. */
#[AsCommand(name: 'jobqueue:serve')]
final class ServeCommand extends Command
{
    /** The options that are passed on to `jobqueue serve`. */
    private const OPTIONS = [
        'listen',
        'token-file',
        'read-only',
        'hide-payloads',
        'allow-host',
        'path-prefix',
        'quiet',
    ];

    protected $signature = 'jobqueue:serve
        {connection? : The name of the queue connection}
        {--listen= : The address to listen on (127.0.0.1:8079 if omitted)}
        {--token-file= : A file that contains the access token (required unless the address is a loopback address)}
        {--read-only : Reject requests that change jobs, queues, schedules or flows}
        {--hide-payloads : Do not show or search the data of jobs}
        {--allow-host=* : A host name to accept besides localhost and IP addresses}
        {--path-prefix= : Serve everything under this path, for a reverse proxy}';

    protected $description = 'Serve the dashboard and the Prometheus metrics of a jobqueue connection';

    public function handle(): int
    {
        $connection = $this->argument('connection') ?? $this->laravel['config']['queue.default'];
        if ($this->laravel['config']["queue.connections.$connection.driver"] !== 'jobqueue') {
            $this->components->error("The [$connection] connection does not use the jobqueue driver.");

            return self::INVALID;
        }
        $arguments = ['jobqueue', 'serve'];
        foreach (self::OPTIONS as $name) {
            foreach ((array) $this->option($name) as $value) {
                if ($value !== false) {
                    $arguments[] = $value === true ? "--$name" : "--$name=$value";
                }
            }
        }

        // The console takes the store from a worker, so the connection's options apply. The worker is never started.
        return Console::run($arguments, new Worker($this->laravel['queue']->connection($connection)->native()));
    }
}
