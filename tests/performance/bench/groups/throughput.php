<?php

/* SPDX-License-Identifier: MIT
 *
 * Throughput, latency and resource use with trivial jobs. A measurement and its baseline alternate in short
 * repetitions, so that changing load on the machine affects both.
 *
 * A baseline is a minimal hand-written queue on the same store (baseline.h). To drain a queue is to
 * run all its jobs. The ledger is a file in which the workers record their measurements. The
 * subprocess push_many pushes one warm-up job first, so draining it runs $n + 1 jobs.
 */
final class Throughput extends Benchmark
{
    private const MEASUREMENTS = [
        'latency',
        'depth',
        'counts',
        'memory',
        'startup',
        'dueAtOnce',
        'latencyWithBusyChild',
        'killedChild',
        'reactions',
        'idle',
    ];
    private const STORE_MEASUREMENTS = ['redis' => ['withAof', 'memoryPerJob'], 'postgres' => ['openTransaction']];

    public function run(): array
    {
        foreach ($this->repetitions(40) as $i) {
            $this->log("rates, repetition $i");
            $this->rates();
        }
        foreach ([...self::MEASUREMENTS, ...self::STORE_MEASUREMENTS[$this->store->name] ?? []] as $measurement) {
            $this->log($measurement);
            $this->$measurement();
        }
        return $this->results();
    }

    /* ---- rates ---------------------------------------------------------------------------------- */

    private function rates(): void
    {
        $this->recordBaseline('push', 'fresh');
        $dsn = $this->fresh();
        $this->record('push', $this->call('push', $dsn, $this->store->name === 'redis' ? 20_000 : 3000)['rate']);
        $this->record('fresh', $this->call('push_fresh', $dsn, 300)['rate']);
        $this->recordBaseline('push_many');
        $this->drainBaseline();
        $this->record('push_many', $this->drain(1, 'drain'));
        $this->pythonRates();
        $this->drain(2, 'drain2');
    }

    private function drainBaseline(): void
    {
        $before = $this->store->cpu();
        $this->recordBaseline('drain');
        if ($before !== null) {
            $this->record('baseline_store_cost', ($this->store->cpu() - $before) / ($this->scaled(100_000) / 10_000));
        }
    }

    /* Fills a queue and drains it. Returns the rate of the bulk push. */
    private function drain(int $processes, string $name): float
    {
        $n = $this->scaled(100_000);
        $dsn = $this->fresh();
        $pushRate = $this->call('push_many', $dsn, $n)['rate'];
        $before = $this->store->cpu();
        [$rate, $cpu] = $this->timeDrain($dsn, $processes, maxJobs: 0, minExpected: $n + 1);
        $this->record($name, $rate);
        if ($processes === 1) {
            $this->record('cost', $cpu / ($n / 10_000));
        }
        if ($processes === 1 && $before !== null) {
            $this->record('store_cost', ($this->store->cpu() - $before) / ($n / 10_000));
        }
        return $pushRate;
    }

    private function pythonRates(): void
    {
        $n = $this->scaled(100_000);
        $pushes = $this->store->name === 'redis' ? 20_000 : 3000;
        $this->record('python_push', $this->call('python_push', $this->fresh(), $pushes)['rate']);
        $dsn = $this->fresh();
        $this->record('python_push_many', $this->call('python_push_many', $dsn, $n)['rate']);
        $this->record(
            'python_drain',
            $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $n + 1, function: 'python_drain')[0],
        );
    }

    /* Repeats the rate measurements with Redis's append-only file enabled. */
    private function withAof(): void
    {
        $this->store->appendOnly(true);
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            foreach ($this->baseline('push', 'push_many', 'drain') as $name => $value) {
                $this->record("baseline_aof_$name", $value);
            }
            $dsn = $this->fresh();
            $this->record('aof_push', $this->call('push', $dsn, $this->scaled(20_000))['rate']);
            $dsn = $this->fresh();
            $this->record('aof_push_many', $this->call('push_many', $dsn, $this->scaled(100_000))['rate']);
            $this->record(
                'aof_drain',
                $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $this->scaled(100_000))[0],
            );
        }
        $this->store->appendOnly(false);
    }

    /* Drains the same number of jobs from a short queue, a long queue, and queues with many delayed or dead jobs. */
    private function depth(): void
    {
        $count = $this->scaled(20_000);
        $queues = [
            'depth' => $this->fresh('deep'),
            'depth_delayed' => $this->fresh('delayed'),
            'depth_dead' => $this->fresh('dead'),
        ];
        $this->call('push_many', $queues['depth'], $this->scaled(1_000_000));
        $this->call('push_delayed', $queues['depth_delayed'], $this->scaled(1_000_000), time() + 86400);
        $this->call('push_many', $queues['depth_dead'], $this->scaled(100_000));
        $this->call('fail_all', $queues['depth_dead']);
        foreach ($this->repetitions(30) as $_) {
            foreach (['depth_shallow' => $this->fresh('shallow')] + $queues as $name => $dsn) {
                if ($name !== 'depth') {
                    $this->call('push_many', $dsn, $count - 1);
                }
                $this->record($name, $this->timeDrain($dsn, processes: 1, maxJobs: $count, minExpected: $count)[0]);
            }
        }
        array_map($this->store->drop(...), ['deep', 'delayed', 'dead', 'shallow']);
    }

    /* Fills and drains one queue several times while another session keeps a transaction open,
     * which prevents PostgreSQL from vacuuming the deleted jobs. The last three rounds are
     * recorded, each with a drain of a new store for comparison. */
    private function openTransaction(): void
    {
        $n = $this->scaled(100_000);
        $this->call('push_many', $dsn = $this->fresh(), 1);
        [$process, $pipes] = $this->store->openTransaction();
        $rounds = $this->quick ? 4 : 8;
        for ($i = 1; $i <= $rounds; $i++) {
            $this->call('push_many', $dsn, $n);
            $rate = $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $n)[0];
            if ($i <= $rounds - 3) {
                continue;
            }
            $this->record('open_transaction', $rate);
            $this->call('push_many', $plain = $this->store->fresh('plain'), $n);
            $this->record('open_drain', $this->timeDrain($plain, processes: 1, maxJobs: 0, minExpected: $n)[0]);
        }
        array_map(fclose(...), $pipes);
        proc_close($process);
        $this->store->drop('plain');
    }

    /* ---- latency -------------------------------------------------------------------------------- */

    private function recordLatency(string $name, int $expected): void
    {
        $latencies = array_map(fn($ns) => (int) $ns / 1e6, $this->ledger());
        sort($latencies);
        if (count($latencies) < $expected * 0.9) {
            throw new RuntimeException(count($latencies) . ' of ' . $expected . ' jobs were run');
        }
        $this->record("{$name}_p50", $latencies[intdiv(count($latencies), 2)]);
        $this->record("{$name}_p99", $latencies[(int) (count($latencies) * 0.99) - 1]);
    }

    private function latency(): void
    {
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            if ($this->store->name !== 'sqlite') {
                $this->recordBaseline('latency');
            }
            $dsn = $this->fresh();
            $worker = $this->serve($dsn);
            $pushes = $this->call('push_paced', $dsn, 200, 20);
            usleep(200_000);
            $worker->stop();
            $this->recordLatency('latency', 200);
            $this->record('push_p50', $pushes['p50']);
            $this->record('push_p99', $pushes['p99']);
        }
    }

    /* Latency of short jobs while one of two children is busy. */
    private function latencyWithBusyChild(): void
    {
        $dsn = $this->fresh();
        $worker = $this->serve($dsn, 2);
        $this->call('push_slow_job', $dsn, 5_000_000);
        usleep(100_000);
        $this->call('push_paced', $dsn, 150, 20);
        $worker->stop();
        $this->recordLatency('beside_long', 150);
    }

    /* How soon an idle worker or a waiting client reacts. The tests check only that it does. */
    private function reactions(): void
    {
        $dsn = $this->fresh();
        $worker = $this->serve($dsn);
        $this->record('wait_latency', $this->call('push_and_wait', $dsn)['p50']);
        usleep(300_000);
        $at = hrtime(true);
        $worker->stop();
        $this->record('idle_stop', (hrtime(true) - $at) / 1e6);

        $worker = $this->serve($dsn);
        $at = $this->call('request_restart', $dsn)['at'];
        $worker->await();
        $this->record('idle_restart', (hrtime(true) - $at) / 1e6);
    }

    private function startup(): void
    {
        for ($i = 0; $i < ($this->quick ? 3 : 5); $i++) {
            $dsn = $this->fresh();
            $this->call('push_paced', $dsn, 2, 0);
            $this->call('time_first_job', $dsn, $this->ledger);
            $this->record('first_job', (int) $this->ledger()[0] / 1e6);
        }
    }

    private function dueAtOnce(): void
    {
        $n = $this->scaled(100_000);
        $dsn = $this->fresh();
        $at = time() + ($this->quick ? 2 : 5);
        $this->call('push_delayed', $dsn, $n, $at);
        $worker = $this->start('burst', $dsn, $n, $at, $this->ledger);
        $pushes = $this->call('push_concurrently', $dsn, $at + ($this->quick ? 1 : 3));
        $worker->await();
        $row = json_decode($this->ledger()[0] ?? '', true) ?? throw new RuntimeException('no delayed job was run');
        $this->record('due_first', $row['latency']);
        $this->record('due_rate', $row['rate']);
        $this->record('due_once', $row['distinct'] === $n && $row['count'] === $n ? 1 : 0);
        $this->record('due_stall', $pushes['longest']);
        $dsn = $this->fresh();
        $this->call('push_many', $dsn, $n);
        $this->record('due_drain', $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $n + 1)[0]);
    }

    /* Time from killing a child until its replacement starts the next job. */
    private function killedChild(): void
    {
        $dsn = $this->fresh();
        $this->call('push_many', $dsn, 2000);
        $worker = $this->start('log_starts', $dsn, $this->ledger, 5000);
        for ($i = 0; $i < ($this->quick ? 3 : 5); $i++) {
            $before = count($this->ledger());
            $this->awaitLedgerLines($before + 50, 10);
            $rows = $this->ledger();
            [, , $pid] = explode(' ', end($rows));
            $killedAt = hrtime(true);
            if (!in_array((int) $pid, Proc::children($worker->pid), true) || !posix_kill((int) $pid, 9 /* SIGKILL */)) {
                throw new RuntimeException("cannot kill child $pid");
            }
            $this->awaitLedgerLines(count($rows) + 5, 10);
            foreach (array_slice($this->ledger(), count($rows) - 1) as $line) {
                if (explode(' ', $line)[2] !== $pid) {
                    break;
                }
            }
            $this->record('killed_child', ((int) explode(' ', $line)[1] - $killedAt) / 1e6);
        }
        $worker->stop();
    }

    /* ---- exact counts --------------------------------------------------------------------------- */

    /* System calls and disk syncs per job; ./dev costs has the other counts. Subtracting a short
     * run from a long one removes the startup cost. */
    private function counts(): void
    {
        $this->record('syscalls_load', ($this->countDrain(22_000) - $this->countDrain(2000)) / 20_000);
        $this->countSingles(200);
    }

    private function countDrain(int $n): int
    {
        $dsn = $this->fresh();
        $this->call('push_many', $dsn, $n);
        $this->traced('drain', $dsn, 1, 0, '/dev/null');
        return $this->calls()['all'];
    }

    private function traceStore(): Subprocess
    {
        return $this->trace("$this->trace.store", $this->store->pids(), ['-e', 'trace=fsync,fdatasync']);
    }

    /* One job at a time: each ends before the next one is pushed. */
    private function countSingles(int $n): void
    {
        $dsn = $this->fresh();
        $worker = $this->serve($dsn);
        $connection = $this->startInteractive('keep_open', $dsn);
        $before = $this->store->transactions($dsn);
        $this->call('push_paced', $dsn, $n, 10);
        if ($before !== null) {
            $this->record('transactions_single', ($this->store->transactions($dsn) - $before - $n) / $n);
        }
        $server = $this->store->pids() && $this->store->name !== 'redis' ? $this->traceStore() : null;
        $strace = $this->trace($this->trace, $worker->pids());
        $this->call('push_paced', $dsn, $n, 10);
        usleep(100_000);
        foreach (array_filter([$strace, $server]) as $tracer) {
            $tracer->signal(2 /* SIGINT */);
            $tracer->await();
        }
        $connection->closeInput();
        $worker->stop();
        $calls = $this->calls();
        $this->record('syscalls_single', $calls['all'] / $n);
        if ($this->store->name !== 'sqlite') {
            $this->record('trips_single', $calls['trips'] / $n);
        }
        if ($this->store->name === 'sqlite') {
            $this->record('commits_single', $this->syncs($this->trace) / $n);
        }
        if ($server) {
            $this->record('commits_single', ($this->syncs("$this->trace.store") - $n) / $n);
        }
    }

    /* ---- resource use ---------------------------------------------------------------------------- */

    private function memory(): void
    {
        $bare = $this->startInteractive('bare', '');
        $empty = Proc::memory($bare->pid);
        $bare->closeInput();
        $dsn = $this->fresh();
        $worker = $this->serve($dsn);
        $this->call('push_many', $dsn, $this->scaled(10_000));
        usleep(700_000);
        [$master, $dispatcher, $child] = $all = array_map(Proc::memory(...), $worker->pids());
        $worker->stop();
        $this->record('memory_master', $master['private']);
        $this->record('memory_dispatcher', $dispatcher['private']);
        $this->record('memory_child', $child['anonymous'] - $empty['anonymous']);
        $this->record('memory_worker', array_sum(array_column($all, 'proportional')));
    }

    /* Redis memory per waiting job, excluding its 120-byte body. */
    private function memoryPerJob(): void
    {
        $n = $this->scaled(100_000);
        $dsn = $this->fresh();
        $this->call('push_sized', $dsn, 1000, 120);
        $before = $this->store->info('memory', 'used_memory');
        $this->call('push_sized', $dsn, $n, 120);
        $this->record('memory_job', ($this->store->info('memory', 'used_memory') - $before) / $n - 120);
    }

    /* Observes an idle worker for one heartbeat interval. Tracing the dispatcher adds a little CPU time. */
    private function idle(): void
    {
        $worker = $this->serve($dsn = $this->fresh());
        $sqlite = $this->store->name === 'sqlite';
        $strace = $sqlite ? null : $this->trace($this->trace, [$worker->pids()[1]]);
        usleep(500_000);
        $transactions = $sqlite ? $this->store->transactions($dsn) : 0;
        [$before, $start] = [Proc::treeCpu($worker->pid), hrtime(true)];
        usleep($this->quick ? 3_000_000 : 10_500_000);
        $seconds = (hrtime(true) - $start) / 1e9;
        $this->record('idle_cpu', ((Proc::treeCpu($worker->pid) - $before) / $seconds) * 100);
        if ($sqlite) {
            $this->record('idle_store', ($this->store->transactions($dsn) - $transactions) / $seconds);
        }
        $strace?->signal(2 /* SIGINT */);
        $strace?->await();
        if (!$sqlite) {
            $this->record('idle_store', $this->calls()['trips'] / ($seconds + 0.5));
        }
        $worker->stop();
    }
}
