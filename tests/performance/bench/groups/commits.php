<?php

/* SPDX-License-Identifier: MIT
 *
 * What notifications cost a PostgreSQL server whose commits are slow, compared with listen=false and with plain
 * inserts. NOTIFY holds a server-wide lock until its commit is durable. doc/internals/performance.md has the method.
 */
final class Commits extends Benchmark
{
    private const COMMIT_MICROSECONDS = 10_000;
    private const CLIENTS = 16;
    private const WORKERS = 4;
    /* side => the option "listen" of its clients and workers */
    private const SIDES = ['polling' => 'false', 'listening' => 'true'];
    private const TENANT_QUEUES = 200;
    private const TRAFFIC_SECONDS = 5;
    /* A whole period of the heartbeat. */
    private const IDLE_SECONDS = 10;
    private const QUICK_SECONDS = 2;

    public function run(): array
    {
        if (!($this->store instanceof PostgresStore)) {
            return [];
        }
        $this->store->setCommitDelay(self::COMMIT_MICROSECONDS);
        foreach ($this->repetitions(60) as $repetition) {
            $this->log("commits: repetition $repetition");
            $this->onEachSide($this->measureCommits(...));
            $this->withWorkers($this->fresh(), self::TENANT_QUEUES, $this->measureTenants(...));
        }
        $this->store->setCommitDelay(0);

        $this->log('commits: idle workers');
        $this->store->trackCommands(true);
        $this->onEachSide($this->measureIdle(...));
        $this->store->trackCommands(false);
        return $this->results();
    }

    /* Calls $measure with the side's name and the DSN of an empty store whose workers are running. */
    private function onEachSide(callable $measure): void
    {
        foreach (self::SIDES as $side => $listen) {
            $this->withWorkers($this->fresh() . "&listen=$listen", 1, fn(string $dsn) => $measure($side, $dsn));
        }
    }

    private function withWorkers(string $dsn, int $queues, callable $measure): void
    {
        $this->call('create_orders', $dsn);
        $workers = array_map(
            fn() => $this->start('serve_tenants', $dsn, $queues, $this->ledger),
            range(1, self::WORKERS),
        );
        try {
            $this->call('await_workers', $dsn, self::WORKERS);
            $measure($dsn);
        } finally {
            array_walk($workers, fn(Subprocess $worker) => $worker->stop());
        }
    }

    private function measureCommits(string $side, string $dsn, int $queues = 1): void
    {
        ['commits' => $commits, 'rate' => $rate, 'started' => $started] = $this->runClients($dsn, $queues, 'push');
        $this->awaitLedgerLines($commits, 120);
        $this->record("{$side}_commits", $rate);
        /* Workers that fall behind would leave more of the server to the clients. */
        $this->record("{$side}_started", $started / $commits);
    }

    private function measureTenants(string $dsn): void
    {
        $this->record('insert_commits', $this->runClients($dsn, self::TENANT_QUEUES, 'insert')['rate']);
        $this->measureCommits('tenant', $dsn, self::TENANT_QUEUES);
    }

    /* Returns the number and the rate of the commits, and how many jobs had started by the last one. */
    private function runClients(string $dsn, int $queues, string $method): array
    {
        $seconds = $this->quick ? self::QUICK_SECONDS : self::TRAFFIC_SECONDS;
        $clients = array_map(
            fn() => $this->startInteractive('commit_orders', $dsn, $seconds, $queues, $method),
            range(1, self::CLIENTS),
        );
        array_walk($clients, fn(Subprocess $client) => $client->send('start'));
        $results = array_map(
            fn(Subprocess $client) => json_decode($client->line(), flags: JSON_THROW_ON_ERROR),
            $clients,
        );
        $started = count($this->ledger());
        array_walk($clients, fn(Subprocess $client) => $client->closeInput());

        return [
            'commits' => array_sum(array_column($results, 'commits')),
            'rate' => array_sum(array_column($results, 'rate')),
            'started' => $started,
        ];
    }

    private function measureIdle(string $side): void
    {
        $seconds = $this->quick ? self::QUICK_SECONDS : self::IDLE_SECONDS;
        sleep(3); /* workers run maintenance and poll more often just after they start */
        $statements = $this->store->commands();
        $cpu = $this->store->cpu();
        sleep($seconds);
        $cpu = $this->store->cpu() - $cpu;
        $statements = $this->store->commands() - $statements - 1; /* the first reading is a statement too */
        $this->record("{$side}_idle_statements", $statements / $seconds / self::WORKERS);
        $this->record("{$side}_idle_cpu", ($cpu * 1000) / $seconds / self::WORKERS);
    }
}
