<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Fallback;

use Illuminate\Console\Command;
use Illuminate\Support\Arr;
use JobQueue\Laravel\Configuration\Settings;
use Symfony\Component\Process\Process;

/**
 * Replaces jobqueue:start and `jobqueue:work --reload` if a developer's PHP lacks the extension. It runs one
 * queue:listen process for each configured pool of workers.
 *
 * @internal
 * @phpstan-import-type PoolConfig from Settings
 */
final class Listeners
{
    /**
     * Runs until a signal arrives or a listener ends, and returns the exit status.
     *
     * @param array<string, PoolConfig> $pools as in config/jobqueue.php
     */
    public static function run(Command $command, array $pools): int
    {
        $stopping = false;
        $command->trap(fn() => [SIGINT, SIGTERM, SIGHUP], function () use (&$stopping): void {
            $stopping = true;
        });
        $processes = collect($pools)->map(self::createProcess(...));
        foreach ($processes as $name => $process) {
            $command->line("Running queue:listen for the pool [$name].");
            $process->start(fn(string $stream, string $text) => $command->getOutput()->write($text));
        }
        while (!$stopping && $processes->every->isRunning()) {
            usleep(100_000);
        }
        $processes->each->stop();

        return $stopping ? Command::SUCCESS : Command::FAILURE;
    }

    /** @param PoolConfig $pool */
    private static function createProcess(array $pool, string $name): Process
    {
        // A job that reached the timeout would end queue:listen.
        $options = ['name' => $name, 'queue' => $pool['queues'] ?? null, 'timeout' => 0];
        $arguments = [PHP_BINARY, 'artisan', 'queue:listen', $pool['connection']];
        /** @var array<scalar|list<scalar>> $options */
        $options = Arr::whereNotNull($options + Arr::only($pool, ['tries', 'backoff', 'sleep', 'rest']));
        foreach ($options as $key => $value) {
            $arguments[] = "--$key=" . implode(',', (array) $value);
        }
        if (!empty($pool['force'])) {
            $arguments[] = '--force';
        }

        return new Process($arguments, base_path(), ['APP_ENV' => app()->environment()], timeout: null);
    }
}
