<?php

/* SPDX-License-Identifier: MIT
 *
 * ./dev bench --against=TREE: compares two builds on one store. Each repetition measures both builds, alternating
 * their order, and the median ratio is reported. The jobs use no optional features.
 */
final class BuildComparison extends Benchmark
{
    /* measurement => [description, unit] */
    public const ROWS = [
        'push' => ['PHP: single push', '/s'],
        'push_many' => ['PHP: bulk push', '/s'],
        'drain' => ['PHP: drain, one child', '/s'],
        'store_cost' => ['CPU of the store per 10,000 jobs drained', 's'],
        'cost' => ['CPU of the whole worker per 10,000 jobs', 's'],
        'python_push_many' => ['Python: bulk push', '/s'],
        'python_drain' => ['Python: drain, whole worker', '/s'],
        'python_schedule' => ['Python: 10 ms jobs, 64 children, of ideal', ''],
    ];

    /** @param array<string, string> $builds the directories of 'this' and the 'other' build */
    public function compare(array $builds): array
    {
        $jobs = $this->scaled($this->store->name === 'redis' ? 100_000 : 30_000);
        /* The schedule takes longest and depends little on the store, so two stores suffice. */
        $measurements = [
            'measurePhp',
            'measurePython',
            ...in_array($this->store->name, ['redis', 'postgres'], true) ? ['measureSchedule'] : [],
        ];
        foreach ($this->repetitions(30) as $i) {
            $this->log("repetition $i");
            foreach ($measurements as $measurement) {
                foreach ($i % 2 ? $builds : array_reverse($builds) as $name => $binaries) {
                    $this->useBuild($binaries);
                    $this->$measurement($name, $jobs);
                }
            }
        }
        return $this->results();
    }

    private function measurePython(string $name, int $jobs): void
    {
        $this->record("$name python_push_many", $jobs / $this->timePush($dsn = $this->fresh(), $jobs, ['bench']));
        $this->record("$name python_drain", $this->workerRate($dsn, $jobs, 'noop', []));
    }

    private function measureSchedule(string $name): void
    {
        [$jobs, $children] = [$this->scaled(20_000), 64];
        $this->timePush($dsn = $this->fresh(), $jobs, ['bench']);
        $this->record(
            "$name python_schedule",
            ($this->workerRate($dsn, $jobs, 'sleep_10_ms', ['processes' => $children]) * 0.01) / $children,
        );
    }

    private function workerRate(string $dsn, int $jobs, string $handler, array $options): float
    {
        $run = $this->timeWorker($dsn, $handler, ['bench'], $options);
        return $run['attempts'] === $jobs
            ? $jobs / $run['seconds']
            : throw new RuntimeException("$run[attempts] of $jobs jobs were run");
    }

    private function measurePhp(string $name, int $n): void
    {
        $this->record(
            "$name push",
            $this->call('push', $this->fresh(), $this->scaled($this->store->name === 'redis' ? 10_000 : 1000))['rate'],
        );
        $this->record("$name push_many", $this->call('push_many', $dsn = $this->fresh(), $n)['rate']);
        $before = $this->store->cpu();
        [$rate, $cpu] = $this->timeDrain(
            $dsn,
            processes: 1,
            maxJobs: 0,
            minExpected: $n + 1,
        ); /* push_many adds a warm-up job */
        $this->record("$name drain", $rate);
        $this->record("$name cost", $cpu / ($n / 10_000));
        if ($before !== null) {
            $this->record("$name store_cost", ($this->store->cpu() - $before) / ($n / 10_000));
        }
    }
}

/* Formats the results as a table. */
function changes(array $results): string
{
    $text = sprintf("%-44s %14s %14s %12s\n", 'measurement', 'other', 'this', 'this / other');
    foreach (BuildComparison::ROWS as $name => [$description, $unit]) {
        if (!isset($results["this $name"])) {
            continue;
        }
        $ratio = ratio($results, "this $name", "other $name");
        $text .= sprintf(
            "%-44s %14s %14s %12s\n",
            $description,
            number(median($results["other $name"]), $unit),
            number(median($results["this $name"]), $unit),
            $ratio === null ? 'invalid' : sprintf('%.2f', $ratio),
        );
    }
    return $text;
}
