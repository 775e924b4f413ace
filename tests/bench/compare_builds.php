<?php

/* SPDX-License-Identifier: MIT
 *
 * ./dev bench --against=TREE: compares two builds on one store. Each repetition measures both builds, alternating
 * their order, and the median ratio is reported. Push rates follow the speed of the disk, which
 * varies, so for pushes the builds take turns several times within each repetition.
 * The jobs use no optional features.
 */
final class BuildComparison extends Benchmark
{
    /* measurement => [description, unit] */
    public const ROWS = [
        'push' => ['single push', '/s'],
        'push_many' => ['bulk push', '/s'],
        'drain' => ['drain, one child', '/s'],
        'store_cost' => ['CPU of the store per 10,000 jobs drained', 's'],
        'cost' => ['CPU of the whole worker per 10,000 jobs', 's'],
    ];
    private const REPETITIONS = 15;
    private const SLICES = 6;

    /** @param array<string, string> $builds the directories of 'this' and the 'other' build */
    public function compare(array $builds): array
    {
        for ($i = 1; $i <= ($this->quick ? 2 : self::REPETITIONS); $i++) {
            $this->log("repetition $i");
            $this->pushes($builds, 'push', $this->store->name === 'redis' ? 20_000 : 2000);
            $this->pushes($builds, 'push_many', $this->scaled(20_000));
            foreach ($i % 2 ? $builds : array_reverse($builds) as $name => $binaries) {
                $this->useBuild($binaries);
                $this->measureDrain($name);
            }
        }
        return $this->results();
    }

    /* Measures pushes into existing tables, alternating between the builds. */
    private function pushes(array $builds, string $function, int $n): void
    {
        $dsns = [];
        foreach ($builds as $name => $binaries) {
            $this->useBuild($binaries);
            $dsns[$name] = $this->fresh("push_$name");
            $this->call('push', $dsns[$name], 1);
        }
        for ($i = 0; $i < self::SLICES; $i++) {
            foreach ($i % 2 ? $builds : array_reverse($builds) as $name => $binaries) {
                $this->useBuild($binaries);
                $this->record("$name $function", $this->call($function, $dsns[$name], $n)['rate']);
            }
        }
    }

    private function measureDrain(string $name): void
    {
        $n = $this->scaled(100_000);
        $dsn = $this->fresh();
        $this->call('push_many', $dsn, $n);
        $before = $this->store->cpu();
        [$rate, $cpu] = $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $n + 1); /* push_many adds a warm-up job */
        $this->record("$name drain", $rate);
        $this->record("$name cost", $cpu / ($n / 10_000));
        if ($before !== null) {
            $this->record("$name store_cost", ($this->store->cpu() - $before) / ($n / 10_000));
        }
    }
}

/* Formats the results as a table of relative changes. */
function changes(array $results): string
{
    $text = sprintf("%-44s %14s %14s %8s\n", 'measurement', 'other', 'this', 'change');
    foreach (BuildComparison::ROWS as $name => [$description, $unit]) {
        if (!isset($results["this $name"])) {
            continue;
        }
        $change = ratio($results, "this $name", "other $name") - 1;
        $text .= sprintf(
            "%-44s %14s %14s %+7.1f %%\n",
            $description,
            number(median($results["other $name"]), $unit),
            number(median($results["this $name"]), $unit),
            $change * 100,
        );
    }
    return $text;
}
