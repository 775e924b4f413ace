<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Console\Command;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Database\SchemaCommands;
use JobQueue\Laravel\Failure\FailedJobTable;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Queue;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * Creates config/jobqueue.php unless it exists, and prepares the store. It leaves .env alone, which the previous
 * release may share.
 *
 * @internal
 */
#[AsCommand(name: 'jobqueue:install')]
final class InstallCommand extends Command
{
    protected $signature = 'jobqueue:install
        {--store= : database, database:NAME, redis, redis:NAME or sqlite (by default, that of the replaced queue)}';

    protected $description = 'Create config/jobqueue.php and switch the default queue connection to jobqueue';

    public function handle(Store $store, Settings $settings, SchemaCommands $schema): int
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

        $chosen = array_filter(['store' => $this->option('store'), 'replaces' => $this->connectionsToReplace()]);
        /** @var array<string, mixed> $file */
        $file = require $isNew ? __DIR__ . '/../../config/jobqueue.php' : $path;
        $config = $isNew ? $chosen + $file : $file;
        try {
            $this->laravel->make('config')->set('jobqueue', $config);
            $settings->registerConnection();
            $settings->check();
            $sqliteFile = Store::fileOf($store->dsn(Settings::connection($this->laravel, Settings::CONNECTION)));
            if ($sqliteFile !== null) {
                $this->addToGitignore($sqliteFile);
            }
            $schema->migrateStore(Settings::CONNECTION);
        } catch (\InvalidArgumentException | \ValueError | \JobQueue\QueueException $e) {
            $this->components->error($e->getMessage());

            return self::INVALID;
        }
        if ($isNew) {
            $this->writeConfigFile($path, $chosen);
        }

        $this->explainSwitch($settings->replaced());
        $this->checkFailedJobTable();
        if ($this->laravel->configurationIsCached() || $this->laravel->routesAreCached()) {
            $this->components->warn('The configuration or the routes are cached. Run "php artisan optimize" again.');
        }
        $this->explainWorkers();

        return self::SUCCESS;
    }

    /**
     * Only `database` and `redis` are replaced. Tests rely on `sync` and its like, and other drivers name no store.
     *
     * @return list<string>
     */
    private function connectionsToReplace(): array
    {
        $name = Settings::defaultConnection($this->laravel);
        $driver = Settings::connections($this->laravel)[$name]['driver'] ?? null;

        return in_array($driver, Settings::DRIVERS_WITH_STORE, true) ? [$name] : [];
    }

    /** @param array{store?: string, replaces?: list<string>} $values */
    private function writeConfigFile(string $path, array $values): void
    {
        $defaultStore = isset($values['store']) ? ', ' . var_export($values['store'], true) : '';
        $replaces = isset($values['replaces']) ? var_export($values['replaces'][0], true) : '';
        file_put_contents(
            $path,
            strtr((string) file_get_contents(__DIR__ . '/../../config/jobqueue.php'), [
                "env('JOBQUEUE_STORE')" => "env('JOBQUEUE_STORE'$defaultStore)",
                "'replaces' => []" => "'replaces' => [$replaces]",
            ]),
        );
        $this->components->info('Created config/jobqueue.php. Commit that file.');
    }

    /** @param list<string> $replaced */
    private function explainSwitch(array $replaced): void
    {
        foreach ($replaced as $name) {
            $old = preg_match('/^[\w.:-]+$/', $name) ? "$name-old" : escapeshellarg("$name-old");
            $this->components->info(
                "The [$name] connection now uses jobqueue. Its earlier jobs are not moved: " .
                    "after deploying, run \"php artisan queue:work $old\" until none are left.",
            );
        }
        $default = Settings::defaultConnection($this->laravel);
        if (!Queue::of($this->laravel, $default)) {
            $this->components->warn(
                "The default connection [$default] was not replaced. " .
                    'To try jobqueue on this machine, set QUEUE_CONNECTION=jobqueue.',
            );
        }
        $this->components->warn(
            'Check that "replaces" in config/jobqueue.php lists the QUEUE_CONNECTION of production.',
        );
    }

    private function explainWorkers(): void
    {
        $this->components->warn('Keep your number of workers and their options, such as --queue and --tries.');
        // Other packages set keys under "horizon" too, so those do not show that Horizon is used.
        $usesHorizon = is_file($this->laravel->configPath('horizon.php')) || class_exists('Laravel\Horizon\Horizon');
        $advice = $usesHorizon
            ? 'Copy the supervisors of config/horizon.php'
            : 'Run "php artisan jobqueue:work" with the options of your queue:work. Or copy them';
        $this->components->info("$advice to \"pools\" in config/jobqueue.php, and run \"php artisan jobqueue:start\".");
        $this->components->info('The dashboard is at /jobqueue.');
    }

    private function checkFailedJobTable(): void
    {
        $failer = $this->laravel->make('queue.failer');
        if ($failer instanceof FailedJobTable && !rescue($failer->hasTable(...), report: false)) {
            $this->components->warn(
                'The table [' .
                    config()->string('queue.failed.table') .
                    '] was not found, so Laravel cannot record failed jobs. ' .
                    'Create it with "php artisan make:queue-failed-table" and "php artisan migrate".',
            );
        }
    }

    /** Makes Git ignore an SQLite file inside the project, and the files next to it that end in -wal and the like. */
    private function addToGitignore(string $file): void
    {
        $ignore = dirname($file) . '/.gitignore';
        $patterns = is_file($ignore) ? (file($ignore, FILE_IGNORE_NEW_LINES) ?: []) : [];
        $isIgnored = array_filter(
            $patterns,
            fn($pattern) => fnmatch($pattern, basename($file)) && fnmatch($pattern, basename($file) . '-wal'),
        );
        if (!$isIgnored && str_starts_with($file, $this->laravel->basePath() . '/') && is_dir(dirname($file))) {
            file_put_contents($ignore, implode("\n", [...$patterns, basename($file) . '*']) . "\n");
        }
    }
}
