<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares jobqueue:work with queue:work on a job that loads a model, renders a mail and updates a row. Measures the
 * rate and memory with a backlog, and then how long jobs wait when the workers have spare capacity.
 */
final class Mail extends Benchmark
{
    use LaravelApplication;

    private const PROCESSES = 8;

    public function run(): array
    {
        if (!in_array($this->store->name, ['redis', 'postgres'], true)) {
            return [];
        }
        $this->install();
        $this->ledger = "$this->storage/ledger";
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->measure('mail', 'bridge');
            $this->measure('polling_mail', 'stock', ['--sleep=0.1']);
            if ($this->store->name === 'redis') {
                $this->measure('blocking_mail', 'stock', ['--sleep=0'], ['queue.connections.stock.block_for' => 1]);
            }
        }
        $results = $this->results();
        return $results +
            ($this->store->name === 'redis' ? ['mail_wait_against_blocking' => $results['mail_wait']] : []);
    }

    private function measure(string $name, string $connection, array $options = [], array $settings = []): void
    {
        $this->log($name);
        $this->configure(
            settings: $settings + [
                'database.connections.sqlite.journal_mode' => 'wal',
                'database.connections.sqlite.synchronous' => 'off',
            ],
        );
        $this->produce($connection, 'create_users()');
        /* Workers that compile a view at the same time can read each other's incomplete file. */
        $this->produce($connection, 'dispatch_sync(new Fixtures\MailJob(1))');
        $commands =
            $connection === 'stock'
                ? array_fill(0, self::PROCESSES, $this->artisan('stock', 'queue:work', 'stock', '--quiet', ...$options))
                : [$this->artisan('bridge', 'jobqueue:work', 'bridge', '--quiet', '--processes=' . self::PROCESSES)];
        $workers = array_map(fn(array $command) => new Subprocess($command, interactive: false), $commands);
        try {
            $this->warmUp($connection);
            $this->record("{$name}_rate", $this->rate($connection));
            $this->record("{$name}_memory", Proc::totalMemory($workers));
            $this->record("{$name}_wait", $this->wait($connection));
        } finally {
            array_walk($workers, fn(Subprocess $worker) => $worker->signal(15 /* SIGTERM */));
            array_walk($workers, fn(Subprocess $worker) => $worker->await());
        }
    }

    /* Calls a function of applications/laravel_mail.php with an empty ledger. */
    private function produce(string $connection, string $call): void
    {
        @unlink($this->ledger);
        $this->evaluate(
            $connection,
            'require ' . var_export(dirname(__DIR__) . '/applications/laravel_mail.php', true) . "; $call;",
        );
    }

    /* Runs jobs until every process has loaded the code that they need. */
    private function warmUp(string $connection): void
    {
        for ($pids = [], $round = 0; count($pids) < self::PROCESSES; $pids += array_flip($this->ledger())) {
            if (++$round > 20) {
                throw new RuntimeException("some processes of the $connection connection run no jobs");
            }
            $this->produce($connection, "push_backlog('$connection', 40)");
            $this->awaitLedgerLines(40, 120);
        }
    }

    /* Excludes the time of the push and the end of the backlog. */
    private function rate(string $connection): float
    {
        $jobs = $this->quick ? 500 : 1000;
        $this->produce($connection, "push_backlog('$connection', $jobs)");
        $this->store->vacuum(); /* gives the planner statistics, as in production */
        [$start, $before] = [microtime(true), count($this->ledger())];
        $this->awaitLedgerLines($jobs - 2 * self::PROCESSES, 120);
        $rate = (count($this->ledger()) - $before) / (microtime(true) - $start);
        $this->awaitLedgerLines($jobs, 120);
        return $rate;
    }

    /* Returns the 95th percentile. */
    private function wait(string $connection): float
    {
        $jobs = $this->scaled(200);
        $this->produce($connection, "push_mixed('$connection', $jobs)");
        $this->awaitLedgerLines($jobs, 120);
        $waits = array_map(floatval(...), $this->ledger());
        sort($waits);
        return $waits[intdiv($jobs * 95, 100) - 1];
    }
}
