<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares ordinary calls of an application with what they cost without jobqueue. The two sides alternate.
 * doc/internals/performance.md has the method.
 */
final class Everyday extends Benchmark
{
    private const SIDES = ['stock', 'jobqueue'];
    private const MAP_KEYS = 5000;
    /* action of EverydayController => repetitions */
    private const ACTIONS = ['size_read' => 15, 'unique' => 15, 'debounced' => 15, 'batch' => 5, 'delayed' => 5];

    public function run(): array
    {
        $this->measureEncoding();
        if (($server = $this->store) instanceof Server) {
            $this->measureLoneFlows($server);
            $this->measureLaravel($server);
            $this->measureSymfony();
            $this->measureDjango($server);
        }
        return $this->results();
    }

    private function measureEncoding(): void
    {
        $this->log('everyday: encoding');
        foreach ($this->repetitions(5) as $_) {
            foreach (['php' => 'time_encoding', 'python' => 'python_time_encoding'] as $language => $function) {
                foreach ($this->call($function, self::MAP_KEYS) as $side => $milliseconds) {
                    $this->record("{$side}_{$language}_map", $milliseconds);
                }
            }
        }
    }

    /* Subtracting a short flow from a long one removes the worker's start. Rounding removes its periodic calls. */
    private function measureLoneFlows(Server $server): void
    {
        $this->log('everyday: lone flows');
        $proxy = new Proxy($this->build, $server, 0);
        $this->call('await_workers', $dsn = $proxy->dsn($this->fresh()), 0); /* creates the schema */
        $trips = function (string $kind, int $count) use ($proxy, $dsn): int {
            $before = $proxy->roundTrips();
            $this->call('run_alone', $dsn, $kind, $count);
            return $proxy->roundTrips() - $before;
        };
        foreach ($this->repetitions(5) as $_) {
            foreach (['link', 'call'] as $kind) {
                $this->record("lone_$kind", round(($trips($kind, 55) - $trips($kind, 5)) / 50));
            }
        }
        $proxy->close();
    }

    private function measureLaravel(Server $server): void
    {
        $sites = [];
        try {
            foreach (self::SIDES as $side) {
                $this->log("everyday: Laravel, $side");
                $sites[$side] = new EverydaySite($this->build, $server, $this->quick, $side);
                foreach ($sites[$side]->measureWorker($this->scaled(600)) as $name => $megabytes) {
                    $this->record("{$side}_$name", $megabytes);
                }
                $this->record("{$side}_laravel", $sites[$side]->measureIdleRequest());
            }
            $fpms = array_map(fn(EverydaySite $site) => $site->fpm(), $sites);
            $servers = array_map(fn(EverydaySite $site) => $site->server(), $sites);
            $this->compareRequests('size', $fpms, '/size', $servers);
            $this->log('everyday: dispatches');
            foreach (self::ACTIONS as $action => $count) {
                for ($i = 0; $i < ($this->quick ? 2 : $count); $i++) {
                    foreach ($sites as $side => $site) {
                        $this->record("{$side}_$action", $site->measureAction($action));
                    }
                }
            }
        } finally {
            array_walk($sites, fn(EverydaySite $site) => $site->close());
        }
    }

    private function measureSymfony(): void
    {
        $this->log('everyday: Symfony');
        $root = dirname(__DIR__, 4);
        $directory = "$this->build/bench/symfony-request";
        $this->execute(['rm', '-rf', $directory]); /* it holds the compiled containers of an earlier run */
        mkdir($directory);
        $manifest = json_decode(file_get_contents("$root/integrations/symfony/tests/app/composer.json"));
        unset($manifest->require->{'jobqueue/jobqueue'}, $manifest->require->{'jobqueue/symfony'});
        file_put_contents("$directory/composer.json", json_encode($manifest));
        $app = $this->execute(["$root/integrations/symfony/tests/install-app", $this->build]);
        $stockApp = "$this->build/stock/" . basename($app); /* the name selects the pinned versions */
        $this->execute(["$root/tools/composer-install", $stockApp, "$directory/composer.json"]);

        $script = dirname(__DIR__) . '/applications/symfony_request.php';
        $sides = ['stock' => [$stockApp, 'in-memory://'], 'jobqueue' => [$app, 'jobqueue:' . $this->fresh()]];
        foreach ($sides as $side => [$app, $dsn]) {
            $environment = ['env', "BENCH_APP=$app", "BENCH_DIRECTORY=$directory/$side", "BENCH_DSN=$dsn"];
            /* Compiles the container, which would be slow under callgrind. */
            $php = $this->php($script, extension: $side !== 'stock');
            $this->execute([...$environment, 'REQUEST_URI=/nothing', ...$php]);
            $this->record("{$side}_symfony", $this->countInstructions($script, $environment, $side !== 'stock'));
        }
    }

    private function measureDjango(Server $server): void
    {
        if (!($engine = ['postgres' => 'postgresql', 'mariadb' => 'mysql'][$server->name] ?? null)) {
            return;
        }
        if (!is_file($interpreter = "$this->build/frameworks-django52/bin/python")) {
            $this->log('everyday: django is not measured, because installing it needs micromamba');
            return;
        }
        $script = $this->python('applications/django_result.py', $interpreter);
        $programs = [];
        try {
            foreach (self::SIDES as $side) {
                $command = [...$script, $side, $engine, "{$server->port}"];
                $programs[$side] = new Subprocess($command, interactive: true);
                $this->request($programs[$side], 'end'); /* waits for its migrations */
            }
            $this->compareRequests('result', $programs, 'begin read end', array_fill_keys(self::SIDES, $server));
            for ($i = 0; $i < ($this->quick ? 2 : 15); $i++) {
                foreach ($programs as $side => $program) {
                    $this->request($program, 'begin');
                    $this->record("{$side}_result_read", $this->timeRequests($program, 'read', 1, $server));
                    $this->request($program, 'end');
                }
            }
        } finally {
            array_walk($programs, fn(Subprocess $program) => $program->closeInput());
        }
    }

    /* Records the milliseconds of CPU time that a whole request takes on each side's server. */
    private function compareRequests(string $name, array $programs, string $uri, array $servers): void
    {
        $this->log("everyday: requests, $name");
        array_walk($programs, fn(Subprocess $program) => $this->request($program, $uri, 10));
        for ($i = 0; $i < ($this->quick ? 1 : 5); $i++) {
            foreach ($programs as $side => $program) {
                $this->record("{$side}_$name", $this->timeRequests($program, $uri, 50, $servers[$side]));
            }
        }
    }

    private function timeRequests(Subprocess $program, string $uri, int $count, Server $server): float
    {
        $cpu = function () use ($server): float {
            usleep(20_000); /* the CPU time of a PostgreSQL backend can be missed while it exits */
            return $server->cpu();
        };
        $before = $cpu();
        $this->request($program, $uri, $count);
        return (($cpu() - $before) * 1000) / $count;
    }

    private function request(Subprocess $program, string $uri, int $count = 1): void
    {
        for ($i = 0; $i < $count; $i++) {
            $program->send($uri);
            if (($body = $program->line()) !== '[]') {
                throw new RuntimeException("the request for $uri failed: " . substr($body, 0, 1000));
            }
        }
    }
}
