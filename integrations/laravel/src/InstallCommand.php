<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Console\Command;
use JobQueue\Laravel\Fallback\Fallback;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * Creates config/jobqueue.php, prepares the store and selects the drivers in .env. Running it again keeps the existing
 * file.
 *
 * @internal
 */
#[AsCommand(name: 'jobqueue:install')]
final class InstallCommand extends Command
{
    private const ENVIRONMENT = ['QUEUE_CONNECTION' => Settings::CONNECTION, 'QUEUE_FAILED_DRIVER' => 'jobqueue'];

    protected $signature = 'jobqueue:install
        {--store= : database, database:NAME, redis, redis:NAME or sqlite (by default, that of the current queue)}';

    protected $description = 'Create config/jobqueue.php and make jobqueue the default queue connection';

    public function handle(Store $store, Settings $settings): int
    {
        if (!extension_loaded('jobqueue')) {
            $this->components->error(Fallback::missingExtension('This command'));

            return self::INVALID;
        }
        $path = $this->laravel->configPath('jobqueue.php');
        $isNew = !is_file($path);
        if (!$isNew && $this->option('store')) {
            $this->components->error('config/jobqueue.php exists already. Change "store" in that file.');

            return self::INVALID;
        }

        // A new file takes these settings from the current default connection.
        $oldName = $this->laravel['config']['queue.default'];
        $old = $this->laravel['config']['queue.connections'][$oldName] ?? [];
        $inherited = [
            'store' => $this->option('store') ?? $this->storeSettingFor($old),
            'queue' => (string) ($old['queue'] ?? 'default'),
            'after_commit' => (bool) ($old['after_commit'] ?? false),
        ];
        $config = $isNew ? $inherited + (require __DIR__ . '/../config/jobqueue.php') : require $path;
        try {
            $this->laravel['config']['jobqueue'] = $config;
            $settings->registerConnection();
            $settings->check();
            $sqliteFile = Store::fileOf($store->dsn($config));
            if ($sqliteFile !== null) {
                $this->addToGitignore($sqliteFile);
            }
            $this->laravel['queue']->connection(Settings::CONNECTION)->native()->migrate();
        } catch (\InvalidArgumentException | \ValueError | \JobQueue\QueueException $e) {
            $this->components->error($e->getMessage());

            return self::INVALID;
        }
        if ($isNew) {
            $this->writeConfigFile($path, $inherited);
            if (isset($old['queue']) && $old['driver'] !== 'jobqueue') {
                $this->components->warn(
                    "Jobs on the [$oldName] connection are not moved. " .
                        "Run them with \"php artisan queue:work $oldName\", " .
                        "or \"queue:work $oldName-old\" once you have listed it in \"replaces\".",
                );
            }
        }

        foreach ([$this->laravel->environmentFilePath(), $this->laravel->basePath('.env.example')] as $file) {
            if (is_file($file)) {
                $this->updateEnvFile($file);
            }
        }
        if ($this->laravel->configurationIsCached() || $this->laravel->routesAreCached()) {
            $this->components->warn('The configuration or the routes are cached. Run "php artisan optimize" again.');
        }
        $this->components->info('Run the workers with "php artisan jobqueue:start". The dashboard is at /jobqueue.');

        return self::SUCCESS;
    }

    /** @param array{store: string, queue: string, after_commit: bool} $values */
    private function writeConfigFile(string $path, array $values): void
    {
        ['store' => $store, 'queue' => $queue, 'after_commit' => $afterCommit] = array_map(
            fn($value) => var_export($value, true),
            $values,
        );
        file_put_contents(
            $path,
            strtr(file_get_contents(__DIR__ . '/../config/jobqueue.php'), [
                "'JOBQUEUE_STORE', 'database'" => "'JOBQUEUE_STORE', $store",
                "\n    'queue' => 'default'" => "\n    'queue' => $queue",
                "'queues' => ['default']" => "'queues' => [$queue]",
                "'after_commit' => false" => "'after_commit' => $afterCommit",
            ]),
        );
        $this->components->info(
            "Created config/jobqueue.php with the store [{$values['store']}] and the default " .
                "queue [{$values['queue']}].",
        );
    }

    /** Returns the setting `store`, such as "redis:cache", that keeps jobs where this queue connection has them. */
    private function storeSettingFor(#[\SensitiveParameter] array $current): string
    {
        $driver = $current['driver'] ?? null;

        return in_array($driver, ['redis', 'database'], true)
            ? rtrim("$driver:" . ($current['connection'] ?? ''), ':')
            : 'database';
    }

    /** Makes Git ignore an SQLite file inside the project, and the files next to it that end in -wal and the like. */
    private function addToGitignore(string $file): void
    {
        $ignore = dirname($file) . '/.gitignore';
        $patterns = is_file($ignore) ? file($ignore, FILE_IGNORE_NEW_LINES) : [];
        $isIgnored = array_filter(
            $patterns,
            fn($pattern) => fnmatch($pattern, basename($file)) && fnmatch($pattern, basename($file) . '-wal'),
        );
        if (!$isIgnored && str_starts_with($file, $this->laravel->basePath() . '/') && is_dir(dirname($file))) {
            file_put_contents($ignore, implode("\n", [...$patterns, basename($file) . '*']) . "\n");
        }
    }

    private function updateEnvFile(string $file): void
    {
        $text = file_get_contents($file);
        foreach (self::ENVIRONMENT as $name => $value) {
            $text = preg_replace("/^$name=[^\r\n]*/m", "$name=$value", $text, count: $count);
            $text = $count ? $text : rtrim($text, "\n") . "\n$name=$value\n";
        }
        file_put_contents($file, $text);
        $this->components->info('Set QUEUE_CONNECTION and QUEUE_FAILED_DRIVER in ' . basename($file) . '.');
    }
}
