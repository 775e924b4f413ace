<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares jobqueue with Laravel's own driver when web requests dispatch single jobs and most workers are idle.
 * doc/internals/performance.md has the method.
 */
final class Production extends Benchmark
{
    private const DISPATCHES = ['plain' => 'Plain', 'delayed' => 'Delayed', 'transaction' => 'In a transaction'];
    private const KINDS = ['stock' => ['plain'], 'jobqueue' => ['plain', 'grouped', 'limited']];
    /* name => [workers, processes of each] */
    private const FLEETS = [1 => [1, 1], 10 => [10, 1], 50 => [50, 1], 'pool' => [1, 50]];
    /* Whole periods of queue:work's sleep and of jobqueue's heartbeat. */
    private const IDLE_SECONDS = ['stock' => 3, 'jobqueue' => 10];
    private const TRAFFIC_SECONDS = ['stock' => 6, 'jobqueue' => 5];
    private const QUICK_SECONDS = 3;
    private const ROWS = [
        'plain_time' => 'Dispatch, ms',
        'plain_wait' => 'Wait, median, ms',
        'plain_wait95' => 'Wait, 95th percentile, ms',
        'plain_cpu' => 'Job: server CPU, ms',
        'plain_trips' => 'Job: calls',
        'grouped_wait' => 'Grouped job: wait, ms',
        'grouped_cpu' => 'Grouped job: server CPU, ms',
        'grouped_trips' => 'Grouped job: calls',
        'limited_wait' => 'Limited job: wait, ms',
        'limited_cpu' => 'Limited job: server CPU, ms',
        'limited_trips' => 'Limited job: calls',
        'idle_cpu' => 'Idle: server CPU, ms/s',
        'idle_trips' => 'Idle: calls/s',
        'idle_connections' => 'Connections',
        'idle_memory' => 'Server memory, MB',
        'idle_worker_memory' => 'Worker memory, MB',
    ];

    /* The server's milliseconds of CPU time for a request that dispatches nothing. */
    private float $requestCpu;

    public function run(): array
    {
        if (!($this->store instanceof Server)) {
            return [];
        }
        $sites = [];
        try {
            foreach (['stock', 'jobqueue'] as $side) {
                $sites[$side] = new ProductionSite($this->build, $this->store, $this->quick, $side);
            }
            $this->measureRequest($sites['stock']);
            $this->measureDispatches($sites);
            foreach ($sites as $side => $site) {
                foreach ($this->quick ? [1, 50] : [1, 10, 50] as $fleet) {
                    $this->measureFleet($site, $side, $fleet, self::KINDS[$side]);
                }
                array_shift($sites)->close();
            }
            if (!$this->quick) {
                $sites[] = $site = new ProductionSite($this->build, $this->store, $this->quick, 'jobqueue');
                $this->measureFleet($site, 'jobqueue', 'pool', ['plain']);
            }
        } finally {
            array_walk($sites, fn(ProductionSite $site) => $site->close());
        }
        return $this->results();
    }

    private function measureRequest(ProductionSite $site): void
    {
        $this->requestCpu = $site->measureTraffic('none', $this->trafficSeconds('stock'), $site->measureIdle(1))['cpu'];
        $this->record('production_request_cpu', $this->requestCpu);
    }

    /* No worker runs yet, so the server does nothing else. The first worker will run these jobs. */
    private function measureDispatches(array $sites): void
    {
        $this->log('production: first dispatches');
        $requestTrips = $sites['stock']->measureDispatch('none')['trips'];
        for ($i = 0; $i < ($this->quick ? 9 : 31); $i++) {
            foreach (array_keys(self::DISPATCHES) as $kind) {
                foreach ($sites as $side => $site) {
                    $result = $site->measureDispatch($kind);
                    $result['trips'] -= $requestTrips;
                    $this->recordAll("{$side}_first_$kind", $result);
                }
            }
        }
    }

    private function measureFleet(ProductionSite $site, string $side, int|string $fleet, array $kinds): void
    {
        $site->growTo(...self::FLEETS[$fleet]);
        $idle = null;
        foreach ($kinds as $kind) {
            $this->log("production: $side, $kind jobs, workers: " . self::label($fleet));
            $site->prepareFor($kind);
            if ($idle === null) {
                sleep($side === 'stock' ? 0 : 2); /* jobqueue's workers poll more often just after a job */
                $idle = $site->measureIdle($this->quick ? self::QUICK_SECONDS : self::IDLE_SECONDS[$side]);
            }
            $result = $site->measureTraffic($kind, $this->trafficSeconds($side), $idle);
            $result['cpu'] -= $this->requestCpu;
            $this->recordAll("{$side}_{$fleet}_$kind", $result);
        }
        $this->recordAll("{$side}_{$fleet}_idle", $idle + $site->measureFootprint());
    }

    private function trafficSeconds(string $side): int
    {
        return $this->quick ? self::QUICK_SECONDS : self::TRAFFIC_SECONDS[$side];
    }

    private function recordAll(string $row, array $values): void
    {
        foreach ($values as $name => $value) {
            $this->record("{$row}_$name", $value);
        }
    }

    /* ---- output --------------------------------------------------------------------------------- */

    /* Formats the results for one store as Markdown. Returns an empty string if this group did not run. */
    public static function tables(array $results): string
    {
        if (!isset($results['production_request_cpu'])) {
            return '';
        }
        $dispatches = [['First dispatch', 'Time, ms', 'Server CPU, ms', 'Calls']];
        foreach (self::DISPATCHES as $kind => $label) {
            $cell = fn(string $name) => self::cell($results, "first_{$kind}_$name");
            $dispatches[] = [$label, ...array_map($cell, ['time', 'cpu', 'trips'])];
        }
        $fleets = array_filter(array_keys(self::FLEETS), fn($fleet) => isset($results["jobqueue_{$fleet}_idle_cpu"]));
        $lines = [['Workers', ...array_map(self::label(...), $fleets)]];
        foreach (self::ROWS as $name => $label) {
            $lines[] = [$label, ...array_map(fn($fleet) => self::cell($results, "{$fleet}_$name"), $fleets)];
        }
        return "The stock driver's figures are in parentheses.\n\n" .
            markdown_table($dispatches) .
            "\n" .
            markdown_table($lines);
    }

    private static function cell(array $results, string $name): string
    {
        [$ours, $stock] = [$results["jobqueue_$name"] ?? null, $results["stock_$name"] ?? null];
        $format = fn(array $values) => str_ends_with($name, 'connections')
            ? number($values[0])
            : rounded(median($values));
        return ($ours ? $format($ours) : '') . ($stock ? " ({$format($stock)})" : '');
    }

    private static function label(int|string $fleet): string
    {
        [$workers, $processes] = self::FLEETS[$fleet];
        return $processes === 1 ? "$workers" : "$workers with $processes processes";
    }
}
