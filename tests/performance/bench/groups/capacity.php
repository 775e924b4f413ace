<?php

/* SPDX-License-Identifier: MIT
 *
 * Measures what each kind of job costs the store, and prints the tables of doc/operations/capacity.md.
 */
final class Capacity extends Benchmark
{
    /* kind => [description, jobs, whether the coordinator processes them] */
    private const KINDS = [
        'plain' => ['Plain job', 50_000, false],
        'single' => ['Plain job, one at a time', 1_000, false],
        'kept' => ['Kept job', 20_000, false],
        'grouped' => ['Grouped job', 15_000, true],
        'limited' => ['Rate-limited job', 4_000, true],
        'chain' => ['Job of a chain', 4_000, true],
        'step' => ['Step', 4_000, false],
    ];
    private const PROCESSES = 8;
    private const CHAIN_LENGTH = 10;
    private const STEPS_PER_JOB = 20;
    private const SQL_SERVER_CORES = 8;
    private const CLUSTER_NODES = 3;
    private const CLUSTER_QUEUES = 60;
    private ?Proxy $proxy;

    public function run(): array
    {
        $this->proxy = $this->store instanceof Server ? new Proxy($this->build, $this->store, 0) : null;
        foreach (self::KINDS as $kind => [, $jobs]) {
            $this->log("capacity: $kind");
            /* Redis needs more jobs, because CPU time is counted in units of 10 ms. */
            $this->measure($kind, $this->scaled($this->store->name === 'redis' ? 3 * $jobs : $jobs));
        }
        $this->proxy?->close();
        if ($this->store->name === 'redis') {
            $this->cluster();
        }
        return $this->results();
    }

    private function measure(string $kind, int $jobs): void
    {
        $dsn = $this->fresh();
        $dsn = $this->proxy?->dsn($dsn) ?? $dsn;
        $connection = $this->startInteractive('keep_open', $dsn); /* also creates the schema */
        $empty = $this->store->bytes('queue');
        $push = $this->costOf($dsn, fn() => $this->push($kind, $dsn, $jobs));
        $waiting = $this->store->bytes('queue');
        $work = $this->costOf($dsn, fn() => $this->work($kind, $dsn, $jobs));
        $stored = in_array($kind, ['kept', 'step'], true) ? $this->store->bytes('queue') : $waiting;
        $connection->closeInput();

        $this->record("capacity_{$kind}_bytes", ($stored - $empty) / $jobs);
        $this->record("capacity_{$kind}_rate", $jobs / $work['seconds']);
        foreach ($push as $cost => $_) {
            $this->record("capacity_{$kind}_$cost", ($push[$cost] + $work[$cost]) / $jobs);
        }
    }

    /* SQLite has no server, so its clients' CPU time and its transactions are counted instead. */
    private function costOf(string $dsn, callable $run): array
    {
        $read = fn() => [
            $this->store->cpu() ?? Proc::exitedCpu(),
            $this->proxy?->roundTrips() ?? $this->store->transactions($dsn),
        ];
        [$before, $start] = [$read(), hrtime(true)];
        $run();
        $seconds = (hrtime(true) - $start) / 1e9;
        usleep(50_000); /* the CPU time of a PostgreSQL backend can be missed while it exits */
        $after = $read();
        return ['cpu' => $after[0] - $before[0], 'trips' => $after[1] - $before[1], 'seconds' => $seconds];
    }

    private function push(string $kind, string $dsn, int $jobs): void
    {
        /* Neither limit is reached, so the result is the cost of enforcing it. */
        $limit = ['grouped' => ['concurrency' => 100_000], 'limited' => ['rate' => 1_000_000]][$kind] ?? null;
        if ($limit) {
            $this->call('limit_group', $dsn, 'shop', json_encode($limit));
        }
        match ($kind) {
            'plain' => $this->call('push_backlog', $dsn, $jobs, '{}'),
            'single' => $this->call('push_paced', $dsn, $jobs, 0),
            'kept' => $this->call('push_backlog', $dsn, $jobs, '{"track": true}'),
            'grouped', 'limited' => $this->call('push_backlog', $dsn, $jobs, '{"group": "shop"}'),
            'chain' => $this->call('push_chain', $dsn, self::CHAIN_LENGTH, $jobs / self::CHAIN_LENGTH),
            'step' => $this->call('push_backlog', $dsn, $jobs / self::STEPS_PER_JOB, '{}'),
        };
    }

    private function work(string $kind, string $dsn, int $jobs): void
    {
        match ($kind) {
            'single' => $this->timeDrain(
                $dsn,
                processes: 1,
                maxJobs: 0,
                minExpected: $jobs,
                function: 'drain_without_prefetch',
            ),
            /* The jobs end up suspended, so that their steps stay in the store. */
            'step' => $this->call('suspend_all', $dsn, $jobs / self::STEPS_PER_JOB, self::STEPS_PER_JOB),
            default => $this->timeDrain($dsn, self::PROCESSES, maxJobs: 0, minExpected: $jobs),
        };
    }

    /* Pushes and runs equally many jobs in each of many queues, and records what each node did. */
    private function cluster(): void
    {
        $this->log('capacity: Redis Cluster');
        $nodes = array_map(fn() => new RedisClusterNode('redis', 'redis', $this->build), range(1, self::CLUSTER_NODES));
        try {
            $dsn = RedisClusterNode::join($nodes);
            $queues = array_map(fn(int $i) => "queue$i", range(1, self::CLUSTER_QUEUES));
            $read = fn(RedisClusterNode $node) => [
                'commands' => $node->commands(),
                'cpu' => Proc::treeCpu($node->pids()[0]),
            ];
            $before = array_map($read, $nodes);
            $this->timePush($dsn, $jobs = $this->scaled(120_000), $queues);
            if (($ran = $this->timeWorker($dsn, 'noop', $queues)['attempts']) !== $jobs) {
                throw new RuntimeException("$ran of $jobs jobs were run");
            }
            foreach (array_map($read, $nodes) as $i => $after) {
                $this->record('node_commands', $after['commands'] - $before[$i]['commands']);
                $this->record('node_cpu', $after['cpu'] - $before[$i]['cpu']);
            }
        } finally {
            array_walk($nodes, fn(RedisClusterNode $node) => $node->close());
        }
        $cpu = $this->results()['node_cpu'];
        $this->record('cluster_imbalance', max($cpu) / (array_sum($cpu) / count($cpu)));
    }

    /* ---- output --------------------------------------------------------------------------------- */

    /* Formats the results for one store as Markdown. Returns an empty string if this group did not run. */
    public static function tables(array $results, string $store): string
    {
        if (!isset($results['capacity_plain_cpu'])) {
            return '';
        }
        $lines = [
            [
                'Kind',
                ...$store === 'sqlite' ? ['Client CPU', 'Transactions'] : ['Server CPU', 'Round trips'],
                'Stored bytes',
                'One worker',
                'Ceiling of a queue*',
                'Ceiling of a ' . ($store === 'sqlite' ? 'file*' : 'server*'),
            ],
        ];
        foreach (self::KINDS as $kind => [$description, , $coordinated]) {
            [$cpu, $trips, $bytes, $rate, $seconds] = array_map(fn($name) => $results["capacity_{$kind}_$name"][0], [
                'cpu',
                'trips',
                'bytes',
                'rate',
                'seconds',
            ]);
            /* SQLite has one writer at a time, which also waits for the disk. */
            $serial = fdiv(1, $store === 'sqlite' ? $seconds : $cpu);
            $server = in_array($store, ['sqlite', 'redis'], true) ? $serial : $serial * self::SQL_SERVER_CORES;
            $queue = $coordinated ? min($rate, $serial) : $serial;
            $lines[] = [
                $description,
                rounded($cpu * 1e6) . ' µs',
                rounded($trips),
                rounded($bytes),
                ...array_map(fn($n) => rounded($n) . '/s', [$rate, $queue, $server]),
            ];
        }
        return markdown_table($lines) . (isset($results['node_cpu']) ? "\n" . self::clusterTable($results) : '');
    }

    private static function clusterTable(array $results): string
    {
        $shares = fn(array $values) => array_map(
            fn($value) => round((100 * $value) / array_sum($values)) . '%',
            $values,
        );
        return markdown_table([
            ['Share of', ...array_map(fn(int $i) => "Node $i", range(1, self::CLUSTER_NODES))],
            ['Commands', ...$shares($results['node_commands'])],
            ['CPU time', ...$shares($results['node_cpu'])],
        ]);
    }
}
