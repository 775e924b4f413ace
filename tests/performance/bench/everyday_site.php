<?php

/* SPDX-License-Identifier: MIT
 *
 * The Laravel site of everyday.php. As after a deployment, its configuration, events and routes are cached.
 */
final class EverydaySite extends ProductionSite
{
    protected const BOOT_FILE = 'laravel_everyday.php';
    private const SCRIPT = __DIR__ . '/applications/laravel_everyday_request.php';

    private array $webEnvironment;

    public function fpm(): Subprocess
    {
        return $this->fpm;
    }

    public function server(): Server
    {
        assert($this->store instanceof Server);
        return $this->store;
    }

    public function measureIdleRequest(): float
    {
        return $this->countInstructions(self::SCRIPT, $this->webEnvironment, extension: $this->side !== 'stock');
    }

    /* Returns the server's milliseconds of CPU time for an action of EverydayController, without its request's. */
    public function measureAction(string $action): float
    {
        $this->fpm->send("/measure/$action/{$this->store->pids()[0]}");
        return $this->response()['cpu'];
    }

    /* Returns, in megabytes, the proportional memory of a single worker after its first jobs, and then the most by
     * which PHP's memory grows in jobs with large payloads. */
    public function measureWorker(int $jobs): array
    {
        /* The limit is high enough that no child is replaced. */
        $command = $this->artisan($this->side === 'stock' ? 'queue:work' : 'jobqueue:work', '--memory=1024');
        $this->evaluate('Queue::bulk(array_fill(0, 10, new ImportRows));');
        $worker = new Subprocess($command, interactive: false);
        try {
            $this->awaitLedgerLines(10, 60);
            $alone = Proc::totalMemory([$worker]);
            $this->evaluate("foreach (range(1, $jobs) as \$_) dispatch(new ImportRows(str_repeat('x', 100_000)));");
            $this->awaitLedgerLines(10 + $jobs, 300);
        } finally {
            $worker->stop();
        }
        $bytes = array_map(intval(...), array_slice($this->ledger(), 10));
        return ['alone' => $alone, 'growth' => (max($bytes) - $bytes[0]) / 2 ** 20];
    }

    /* Requests run without the provider of the tests' fixtures, whose own cost would hide that of jobqueue. */
    protected function startWebServer(array $environment): void
    {
        foreach (['config:cache', 'event:cache', 'route:cache'] as $command) {
            $this->execute($this->artisan($command));
        }
        $packages = require "$this->app/bootstrap/cache/packages.php";
        unset($packages['jobqueue/laravel-fixtures']);
        file_put_contents("$this->storage/PACKAGES.php", '<?php return ' . var_export($packages, true) . ';');
        $this->webEnvironment = [...$environment, ...$this->caches('PACKAGES', 'SERVICES'), "BENCH_APP=$this->app"];
        $this->startFpm(self::SCRIPT, $this->webEnvironment);
    }

    protected function environment(int $port): array
    {
        return [...parent::environment($port), ...$this->caches('CONFIG', 'EVENTS', 'ROUTES')];
    }

    /* Keeps these caches out of the skeleton, which the tests share. */
    private function caches(string ...$names): array
    {
        return array_map(fn(string $name) => "APP_{$name}_CACHE=$this->storage/$name.php", $names);
    }
}
