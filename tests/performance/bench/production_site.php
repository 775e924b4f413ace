<?php

/* SPDX-License-Identifier: MIT
 *
 * A Laravel application with default settings, with its php-fpm, its workers and a server of its own, whose memory
 * therefore shows nothing of other measurements. Requests and workers have separate proxies that count round trips.
 */
class ProductionSite extends Benchmark
{
    protected const BOOT_FILE = 'laravel_production.php';
    private const REQUESTS_PER_SECOND = 20;
    /* kind of job => arguments of Queue::limit(). Dispatches are too rare to reach these limits. */
    private const LIMITS = [
        'grouped' => ["group: 'shop:*'", 'concurrency: 2'],
        'limited' => ["name: 'TimedJob'", 'concurrency: 100'],
    ];

    protected string $app;
    protected string $storage;
    private Proxy $webProxy;
    private Proxy $workerProxy;
    /* Takes the cache reads of jobqueue's workers, so that their calls to the store can be counted alone. */
    private Proxy $cacheProxy;
    protected Subprocess $fpm;
    private array $workers = [];
    private int $processes = 0;
    private int $dispatched = 0;
    private int $verified = 0;

    /* $side is "stock" or "jobqueue". The new server is of the same kind as $model. */
    public function __construct(string $build, Server $model, bool $quick, protected string $side)
    {
        parent::__construct($build, new $model($model->name, $model->driver, $build), $quick);
        $this->webProxy = new Proxy($build, $this->store, 0);
        $this->workerProxy = new Proxy($build, $this->store, 0);
        $this->cacheProxy = new Proxy($build, $this->store, 0);
        $this->install();
        $this->startWebServer($this->environment($this->webProxy->port));
    }

    public function close(): void
    {
        array_walk($this->workers, fn(Subprocess $worker) => $worker->signal(15 /* SIGTERM */));
        array_walk($this->workers, fn(Subprocess $worker) => $worker->await());
        $this->fpm->closeInput();
        $this->webProxy->close();
        $this->workerProxy->close();
        $this->cacheProxy->close();
        $this->store->close();
    }

    /* ---- measurements, with times in milliseconds ----------------------------------------------- */

    /* Returns the time and the server's CPU time of one dispatch, and the round trips of its whole request. */
    public function measureDispatch(string $kind): array
    {
        $trips = $this->webProxy->roundTrips();
        $this->request($kind, $this->store->pids()[0]);
        return $this->response() + ['trips' => $this->webProxy->roundTrips() - $trips];
    }

    /* Returns the increase of counters() per second. */
    public function measureIdle(int $seconds): array
    {
        $used = $this->usage(fn() => sleep($seconds));
        return array_map(fn(float $value) => $value / $used['seconds'], $used);
    }

    /* Sends requests and waits for their jobs. The counters are per request, beyond the result of measureIdle(). */
    public function measureTraffic(string $kind, int $seconds, array $idle): array
    {
        $count = $seconds * self::REQUESTS_PER_SECOND;
        $used = $this->usage(function () use ($kind, $count, &$times, &$waits): void {
            $times = $this->sendPaced($kind, $count);
            $waits = $this->awaitJobs();
            usleep(200_000); /* for the last acknowledgement, and the round that follows it */
        });
        sort($waits);
        $perRequest = fn(string $name) => ($used[$name] - $idle[$name] * $used['seconds']) / $count;
        return [
            'cpu' => $perRequest('cpu'),
            'trips' => $perRequest('trips'),
            'store_trips' => $perRequest('store_trips'),
            'time' => median($times),
            ...$waits ? ['wait' => median($waits), 'wait95' => $waits[intdiv($count * 95, 100) - 1]] : [],
        ];
    }

    /* Returns the connections that stay open between requests, and the proportional memory in megabytes. */
    public function measureFootprint(): array
    {
        return [
            'connections' => $this->store->connections(),
            'memory' => Proc::totalMemory([$this->store]),
            'worker_memory' => Proc::totalMemory($this->workers),
        ];
    }

    private function usage(callable $action): array
    {
        $before = $this->counters();
        $action();
        return array_combine(array_keys($before), array_map(fn($a, $b) => $b - $a, $before, $this->counters()));
    }

    /* The server's CPU time, and the workers' round trips with and without those of $cacheProxy. */
    private function counters(): array
    {
        $storeTrips = $this->workerProxy->roundTrips();
        return [
            'seconds' => microtime(true),
            'cpu' => $this->store->cpu() * 1000,
            'trips' => $storeTrips + $this->cacheProxy->roundTrips(),
            'store_trips' => $storeTrips,
        ];
    }

    /* ---- workers and jobs ----------------------------------------------------------------------- */

    /* Adds workers until there are $count, and waits until they run. */
    public function growTo(int $count, int $processesEach): void
    {
        $command = $this->side === 'stock' ? ['queue:work'] : ['jobqueue:work', "--processes=$processesEach"];
        while (count($this->workers) < $count) {
            $this->workers[] = new Subprocess($this->artisan(...$command), interactive: false);
            $this->processes += $processesEach;
            usleep(250_000); /* spreads their polls and heartbeats */
        }
        for ($deadline = time() + 120; count(glob("$this->storage/started-*")) < $this->processes; usleep(50_000)) {
            if (time() > $deadline) {
                throw new RuntimeException("fewer than $this->processes worker processes started in two minutes");
            }
        }
    }

    /* Sets the limit for this kind of job and removes the others. Then runs about six jobs in each process, which
     * load its classes. PostgreSQL plans a prepared statement again in its first five executions. */
    public function prepareFor(string $kind): void
    {
        $code = '';
        foreach ($this->side === 'stock' ? [] : self::LIMITS as $limitedKind => [$selection, $limit]) {
            $call =
                $limitedKind === $kind ? "limit('default', $selection, $limit)" : "removeLimit('default', $selection)";
            $code .= "Queue::native()->$call;";
        }
        $first = $this->dispatched + 1;
        $this->dispatched += 6 * $this->processes;
        $microseconds = 5000 * $this->processes; /* too long for a few processes to take all jobs */
        $code .= "foreach (range($first, $this->dispatched) as \$n) ";
        $code .= "(new TimedJob(\$n, $microseconds))->dispatchAs('$kind');";
        $this->evaluate($code);
        $this->awaitJobs();
        usleep(500_000);
    }

    /* Checks that each job since the previous call runs once, and returns their waits. */
    private function awaitJobs(): array
    {
        $this->awaitLedgerLines($this->dispatched, 120);
        $rows = array_map(fn(string $line) => sscanf($line, '%d %f'), $this->ledger());
        if (count($rows) !== $this->dispatched || count(array_column($rows, 1, 0)) !== $this->dispatched) {
            throw new RuntimeException("$this->side: a job ran twice");
        }
        if (array_filter($this->workers, fn(Subprocess $worker) => !$worker->isRunning())) {
            throw new RuntimeException("$this->side: a worker has exited");
        }
        [$first, $this->verified] = [$this->verified, $this->dispatched];
        return array_column(array_slice($rows, $first), 1);
    }

    /* ---- the application ------------------------------------------------------------------------ */

    /* Returns the times of the dispatches. The intervals vary, so that they cannot match those of a worker's polls. */
    private function sendPaced(string $kind, int $count): array
    {
        mt_srand(1);
        $start = microtime(true);
        for ($i = 0; $i < $count; $i++) {
            $due = $start + ($i + mt_rand(0, 99) / 100) / self::REQUESTS_PER_SECOND;
            usleep(max(0, (int) (($due - microtime(true)) * 1e6)));
            $this->request($kind);
        }
        $times = array_map(fn() => $this->response()['time'], range(1, $count));
        if (($rate = $count / (microtime(true) - $start)) < 0.9 * self::REQUESTS_PER_SECOND) {
            $this->log(sprintf('production: %s reached only %.0f requests per second', $kind, $rate));
        }
        return $times;
    }

    protected function startWebServer(array $environment): void
    {
        $this->startFpm("$this->app/public/index.php", $environment);
        $this->request('none'); /* fills OPcache */
        $this->response();
    }

    protected function startFpm(string $script, array $environment): void
    {
        $this->fpm = new Subprocess(
            [
                ...$environment,
                'TEST_PHP_EXECUTABLE=' . PHP_BINARY,
                'JOBQUEUE_EXTENSION=' . ($this->side === 'stock' ? '' : "$this->build/bench/lib/jobqueue.so"),
                ...$this->python('fpm_requests.py'),
                $script,
            ],
            interactive: true,
        );
    }

    private function request(string $kind, ?int $serverPid = null): void
    {
        $number = $kind === 'none' ? 0 : ++$this->dispatched;
        $this->fpm->send("/dispatch/$kind/$number/$serverPid");
    }

    protected function response(): array
    {
        $body = $this->fpm->line();
        return json_decode($body, true) ?? throw new RuntimeException("a request failed; see $this->storage/logs");
    }

    private function install(): void
    {
        $root = dirname(__DIR__, 3);
        $variant = $this->side === 'stock' ? ['stock'] : [];
        $this->app = $this->execute(["$root/integrations/laravel/tests/install-app", $this->build, ...$variant]);
        $this->storage = "$this->build/bench/production-$this->side";
        $this->ledger = "$this->storage/ledger";
        $this->execute(['rm', '-rf', $this->storage]);
        mkdir("$this->storage/framework/views", recursive: true);
        touch("$this->storage/app.db");
        touch($this->ledger); /* PHP's stat cache may remember that of an earlier site */
        symlink(__DIR__ . '/applications/' . static::BOOT_FILE, "$this->storage/boot.php");
        if ($this->side === 'jobqueue') {
            /* jobqueue:install would change the skeleton, which the tests share. */
            $defaults = "require base_path('vendor/jobqueue/laravel/config/jobqueue.php')";
            $replaces = "['replaces' => [config('queue.default')]]";
            $config = $this->evaluate("echo json_encode(['jobqueue' => $replaces + $defaults]);");
            file_put_contents("$this->storage/config.json", $config);
        }
        $this->execute($this->artisan('migrate', '--force'));
    }

    protected function evaluate(string $code): string
    {
        file_put_contents("$this->storage/script.php", "<?php $code");
        return $this->execute($this->artisan('script', "$this->storage/script.php"));
    }

    /* queue:work gets OPcache, because jobqueue:work has it by default. */
    protected function artisan(string ...$arguments): array
    {
        return [
            ...$this->environment($this->workerProxy->port),
            ...$arguments[0] === 'jobqueue:work' ? ["BENCH_CACHE_PORT={$this->cacheProxy->port}"] : [],
            ...$this->php(
                "$this->app/artisan",
                opcache: $arguments[0] === 'queue:work',
                extension: $this->side !== 'stock',
            ),
            ...$arguments,
        ];
    }

    /* The server holds the queue and the cache, which workers read. Beside Redis, the database is SQLite. */
    protected function environment(int $port): array
    {
        $store = $this->store->name === 'redis' ? 'redis' : 'database';
        return [
            'env',
            'APP_ENV=production',
            'APP_DEBUG=false',
            "LARAVEL_STORAGE_PATH=$this->storage",
            "CACHE_STORE=$store",
            ...$store === 'redis'
                ? ["REDIS_PORT=$port", "DB_DATABASE=$this->storage/app.db"]
                : [
                    "DB_CONNECTION={$this->store->driver}",
                    "DB_PORT=$port",
                    'DB_DATABASE=jobqueue',
                    'DB_USERNAME=jobqueue',
                ],
            "QUEUE_CONNECTION=$store",
            "JOBQUEUE_STORE=$store",
        ];
    }
}
