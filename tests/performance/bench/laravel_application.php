<?php

/* SPDX-License-Identifier: MIT
 *
 * Installs and configures the Laravel skeleton of the integration's tests, and runs commands in it.
 * The queue connection "stock" uses Laravel's driver, and "bridge" uses jobqueue's Laravel integration.
 * Each has its own copy of the skeleton, because "stock" must run without jobqueue's package and extension.
 */
trait LaravelApplication
{
    /* queue connection => directory */
    private array $apps;
    private string $storage;

    private function install(): void
    {
        $install = [dirname(__DIR__, 3) . '/integrations/laravel/tests/install-app', $this->build];
        $this->apps = ['stock' => $this->execute([...$install, 'stock']), 'bridge' => $this->execute($install)];
        $this->storage = "$this->build/bench/laravel";
        @mkdir("$this->storage/logs", recursive: true);
        @mkdir("$this->storage/framework/views", recursive: true);
    }

    /* Creates the empty queue connections "stock" and "bridge". Two settings save queue:work round trips:
     * the cache, which it reads for each job, is in files, and statements are not prepared separately. */
    private function configure(?Proxy $proxy = null, array $settings = []): void
    {
        /* Workers that exit at the same time can leave SQLite's log, and migrate:fresh would then corrupt the file. */
        array_map(unlink(...), glob("$this->storage/app.db-*"));
        copy("{$this->apps['stock']}/database/database.sqlite", "$this->storage/app.db");
        [$dsn, $bridge] = array_map(fn(string $dsn) => $proxy?->dsn($dsn) ?? $dsn, [
            $this->fresh('stock'),
            $this->fresh(),
        ]);
        $driver = $this->store->name === 'redis' ? 'redis' : 'database';
        if ($this->store->name === 'sqlite') {
            touch($file = substr($dsn, strlen('sqlite:')));
        }
        $config = match ($this->store->name) {
            'redis' => ['database.redis.default.url' => $dsn],
            'sqlite' => [
                'database.default' => 'bench',
                'database.connections.bench' => [
                    'driver' => 'sqlite',
                    'database' => $file,
                    'journal_mode' => 'wal',
                    'synchronous' => 'full',
                ],
            ],
            default => [
                'database.default' => 'bench',
                'database.connections.bench' => [
                    'url' => strtok($dsn, '?'),
                    'options' => [
                        $this->store->name === 'postgres'
                            ? PDO::PGSQL_ATTR_DISABLE_PREPARES
                            : PDO::ATTR_EMULATE_PREPARES => true,
                    ],
                ],
            ],
        };
        file_put_contents(
            "$this->storage/config.json",
            json_encode(
                $config + [
                    'cache.default' => 'file',
                    'queue.connections.stock' => ['driver' => $driver, 'table' => 'jobs', 'queue' => 'default'],
                    'queue.connections.bridge' => ['driver' => 'jobqueue', 'dsn' => $bridge],
                    ...$settings,
                ],
            ),
        );
        $this->execute($this->artisan('stock', 'migrate:fresh'));
    }

    /* Runs in the skeleton of $connection. queue:work gets OPcache, because jobqueue:work has it by default. */
    private function artisan(string $connection, string ...$arguments): array
    {
        return [
            'env',
            "LARAVEL_STORAGE_PATH=$this->storage",
            "DB_DATABASE=$this->storage/app.db",
            ...$this->php(
                "{$this->apps[$connection]}/artisan",
                opcache: $arguments[0] === 'queue:work',
                extension: $connection !== 'stock',
            ),
            ...$arguments,
        ];
    }

    private function evaluate(string $connection, string $code): string
    {
        file_put_contents("$this->storage/script.php", "<?php $code");
        return $this->execute($this->artisan($connection, 'script', "$this->storage/script.php"));
    }

    /* $job is the PHP expression that creates a job. */
    private function pushInBulk(string $connection, int $count, string $job): void
    {
        $this->evaluate(
            $connection,
            "for (\$i = 0; \$i < $count; \$i += 100) Queue::connection('$connection')->bulk(array_fill(0, 100, $job));",
        );
    }
}
