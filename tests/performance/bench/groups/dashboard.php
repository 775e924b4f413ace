<?php

/* SPDX-License-Identifier: MIT
 *
 * Measures `jobqueue serve`: the requests of each page of the dashboard on a large store against a
 * small one, and a worker's rate with ten open dashboards against its rate without a server.
 */

final class Dashboard extends Benchmark
{
    private const ROUNDS = 41;
    /* page => the requests that it repeats */
    private const PAGES = [
        'overview' => ['/api/overview?minutes=1440', '/api/queues?limit=8', '/api/workers?limit=1'],
        'queues' => ['/api/queues'],
        'queue' => ['/api/queues/orders', '/api/overview?queue=orders'],
        'jobs' => ['/api/jobs?queue=orders&state=ready'],
        'all_jobs' => ['/api/jobs'],
        'ready_jobs' => ['/api/jobs?state=ready'],
        'delayed_jobs' => ['/api/jobs?state=delayed'],
        'reserved_jobs' => ['/api/jobs?state=reserved'],
        'job' => ['/api/jobs/sample-job'],
        'dead' => ['/api/dead/groups'],
        'workers' => ['/api/workers'],
        'schedules' => ['/api/schedules'],
        'flows' => ['/api/flows'],
        'doctor' => ['/api/doctor'],
    ];
    /* These read many jobs or queues at the user's request. */
    private const ON_DEMAND = [
        'search' => ['/api/jobs?queue=orders&state=ready&search=no-such-text'],
        'queue_dead' => ['/api/dead/groups?queue=bench'],
        'doctor_again' => ['/api/doctor?refresh=true'],
    ];

    public function run(): array
    {
        $this->log('filling the stores');
        /* With 50 queues, the small store also fills a page of the list of queues. */
        $this->call('fill_dashboard', $small = $this->fresh('small'), 1_000, 50);
        $this->call(
            'fill_dashboard',
            $large = $this->fresh('large'),
            $this->scaled(1_000_000),
            $this->quick ? 200 : 1_000,
        );

        /* The worker runs alone before and after, so that a drift of its rate cancels out. */
        $this->log('a worker alone');
        $alone = $this->drainTimes($large, seconds: 15);
        $server = new DashboardServer($this->build, $large);
        $this->pages(['small' => new DashboardServer($this->build, $small), 'large' => $server], [$small, $large]);
        $this->record('watched_drain', self::meanRate($this->watchedDrainTimes($large, $server)));
        unset($server);
        $this->log('a worker alone');
        $this->record('unwatched_drain', self::meanRate([...$alone, ...$this->drainTimes($large, seconds: 15)]));

        $this->store->drop('small');
        $this->store->drop('large');
        return $this->results();
    }

    /* The stores alternate, so that a change in the machine's load affects both. */
    private function pages(array $servers, array $dsns): void
    {
        $this->log('the requests of each page');
        $workers = array_map(fn(string $dsn) => $this->serve($dsn), $dsns);
        foreach (self::PAGES + self::ON_DEMAND as $page => $paths) {
            for ($round = 0; $round < (isset(self::PAGES[$page]) ? self::ROUNDS : 3); $round++) {
                foreach ($servers as $size => $server) {
                    $this->record("{$size}_page_$page", DashboardServer::load($server->url, $paths));
                }
            }
        }
        foreach ($workers as $worker) {
            $worker->stop();
        }
    }

    /* Continues until the server has sampled the store again, which is much of its cost. On a slow
     * store that can take five minutes, so this gives up after one. */
    private function watchedDrainTimes(string $dsn, DashboardServer $server): array
    {
        $this->log('a worker beside ten dashboards');
        $browsers = $this->start('watch_dashboards', $server->url, json_encode(array_values(self::PAGES)));
        $sampledAt = $server->sampledAt();
        $times = $this->drainTimes($dsn, seconds: 30);
        for ($end = time() + 30; time() < $end && $server->sampledAt() === $sampledAt; ) {
            array_push($times, ...$this->drainTimes($dsn, seconds: 1));
        }
        if (!$browsers->isRunning()) {
            throw new RuntimeException('a request of the open dashboards failed');
        }
        $browsers->stop();
        return $times;
    }

    /* Returns the seconds per job of each drain. */
    private function drainTimes(string $dsn, int $seconds): array
    {
        $count = $this->scaled(50_000);
        $times = [];
        for ($end = microtime(true) + ($this->quick ? $seconds / 10 : $seconds); microtime(true) < $end; ) {
            $this->call('push_backlog', $dsn, $count, '{}');
            $this->store->vacuum();
            $times[] = 1 / $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $count)[0];
        }
        return $times;
    }

    /* A median would leave out the few drains during which the server samples the store. */
    private static function meanRate(array $times): float
    {
        return count($times) / array_sum($times);
    }
}
