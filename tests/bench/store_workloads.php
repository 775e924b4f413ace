<?php
/* SPDX-License-Identifier: MIT
 *
 * Store workloads: planner statistics, old data, many workers and web requests. doc/internals/performance.md describes each row.
 */
final class StoreWorkloads extends Lab
{
    public function run(): array
    {
        $workloads = match ($this->store->name) {
            'postgres' => ['analyzedDrain', 'webDispatch', 'idleWorkers'],
            'redis' => ['retainedDrain', 'idleWorkers'],
            'mariadb' => ['idleWorkers'],
            'sqlite' => [],
        };
        foreach ([...$workloads, 'agedStore'] as $workload) {
            $this->say("stores: $workload");
            $this->$workload();
        }
        return $this->figures();
    }

    private function analyzedDrain(): void
    {
        $jobs = $this->scaled(200_000);
        $this->store->setAutovacuum(false); /* it would analyze the tables of the baseline, too */
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->note('unanalyzed_drain', $this->drained($this->backlog($jobs), 1, 0, $jobs)[0]);
            $dsn = $this->backlog($jobs);
            $this->store->analyze();
            [$rate] = $this->drained($dsn, 1, 0, $jobs);
            $this->note('analyzed_drain', $rate);
            $this->note('against_graphile', $rate);
            $this->notePeer('graphile', $jobs);
        }
        $this->store->setAutovacuum(true);
    }

    private function retainedDrain(): void
    {
        $jobs = $this->scaled(100_000);
        for ($i = 0; $i < ($this->quick ? 1 : 3); $i++) {
            $this->note('plain_drain', $this->drained($this->backlog($jobs), 1, 0, $jobs)[0]);
            $this->note('tracked_drain', $this->drained($this->backlog($jobs, ['track' => true]), 1, 0, $jobs)[0]);
            $this->note('kept_drain', $this->drained($this->backlog($jobs), 1, 0, $jobs, 'drain_and_keep')[0]);
            $this->notePeer('bullmq', $jobs);
        }
    }

    private function webDispatch(): void
    {
        foreach ((new Laravel($this->build, $this->store, $this->quick))->dispatchUnderFpm() as $name => $values)
            foreach ($values as $value)
                $this->note($name, $value);
    }

    private function idleWorkers(): void
    {
        $jobs = $this->scaled(60);
        $this->store->trackCommands(true);
        foreach ([1, 30] as $count) {
            $dsn = $this->fresh();
            $this->part('await_workers', $dsn, 0); /* creates the schema */
            $workers = array_map(fn () => $this->start('stream', $dsn, $this->notes, 5_000), range(1, $count));
            try {
                $this->part('await_workers', $dsn, $count);
                sleep(3); /* start-up maintenance ends and polling slows down */
                $before = $this->store->commands();
                $this->part('ping', $dsn, $jobs, 100);
                $this->awaitNotes($jobs, 60);
                $this->note("commands_with_$count", ($this->store->commands() - $before) / $jobs);
            } finally {
                array_walk($workers, fn (Running $worker) => $worker->stop());
            }
        }
        $this->store->trackCommands(false);
    }

    private function agedStore(): void
    {
        $times = $this->part('compare_aged', $this->fresh('small'), $this->fresh('aged'), $this->scaled(1_000_000));
        foreach ($times as $name => $milliseconds)
            $this->note($name, median($milliseconds));
        $this->store->drop('small');
        $this->store->drop('aged');
    }

    /* Returns the DSN of a new store with that many ready jobs. */
    private function backlog(int $jobs, array $pushOptions = []): string
    {
        $this->part('push_backlog', $dsn = $this->fresh(), $jobs, json_encode($pushOptions));
        return $dsn;
    }

    private function notePeer(string $peer, int $jobs): void
    {
        $rate = $this->execute(['env', "NODE_PATH={$this->installPeers()}", 'timeout', '600', 'node', __DIR__ . '/peers/drain.js',
            $peer, strtok($this->fresh('peer'), '?'), "$jobs"]);
        $this->note("{$peer}_drain", (float) $rate);
        $this->store->drop('peer');
    }

    /* Installs the packages of peers/package.json unless they are up to date, and returns their directory. */
    private function installPeers(): string
    {
        [$manifest, $directory] = [__DIR__ . '/peers/package.json', "$this->build/bench-peers"];
        if (@file_get_contents("$directory/installed.json") !== file_get_contents($manifest)) {
            @mkdir($directory);
            copy($manifest, "$directory/package.json");
            $this->execute(['npm', 'install', '--prefix', $directory, '--ignore-scripts', '--no-audit', '--no-fund']);
            copy($manifest, "$directory/installed.json");
        }
        return "$directory/node_modules";
    }
}
