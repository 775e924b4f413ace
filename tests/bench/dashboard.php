<?php
/* SPDX-License-Identifier: MIT
 *
 * Measures `jobqueue serve`: the requests of each page of the dashboard on a large store against a
 * small one, and a worker's rate with ten open dashboards against its rate without a server.
 */

final class Dashboard extends Benchmark
{
    private const ROUNDS = 41;
    /* page => the requests that it makes */
    private const PAGES = [
        'overview' => ['/api/overview?minutes=1440', '/api/queues'],
        'queues' => ['/api/queues'],
        'queue' => ['/api/queues/orders', '/api/overview?queue=orders'],
        'jobs' => ['/api/jobs?queue=orders&state=ready'],
        'all_jobs' => ['/api/jobs?state=ready'],
        'job' => ['/api/jobs/sample-job'],
        'dead' => ['/api/dead/groups'],
        'workers' => ['/api/workers'],
        'schedules' => ['/api/schedules'],
        'flows' => ['/api/flows'],
    ];
    /* These are requested once and not reloaded. */
    private const ON_DEMAND = [
        'doctor' => ['/api/doctor'],
        'search' => ['/api/jobs?queue=orders&state=ready&search=no-such-text'],
    ];

    public function run(): array
    {
        $this->log('filling the stores');
        /* With 50 queues, the small store also fills a page of the list of queues. */
        $this->call('fill_dashboard', $small = $this->fresh('small'), 1_000, 50);
        $this->call('fill_dashboard', $large = $this->fresh('large'), $this->scaled(1_000_000), $this->scaled(1_000));
        $this->pages(['small' => $small, 'large' => $large]);
        $this->workerRate($large);
        $this->store->drop('small');
        $this->store->drop('large');
        return $this->results();
    }

    /* The stores alternate, so that a change in the machine's load affects both. */
    private function pages(array $dsns): void
    {
        $this->log('the requests of each page');
        $servers = array_map(fn (string $dsn) => new DashboardServer($this->build, $dsn), $dsns);
        foreach (self::PAGES + self::ON_DEMAND as $page => $paths)
            for ($round = 0; $round < (isset(self::PAGES[$page]) ? self::ROUNDS : 5); $round++)
                foreach ($servers as $size => $server)
                    $this->record("{$size}_page_$page", DashboardServer::load($server->url, $paths));
    }

    private function workerRate(string $dsn): void
    {
        $this->log('a worker beside ten dashboards');
        foreach ($this->repetitions(0) as $_) {
            $this->record('unwatched_drain', $this->meanRate($dsn));
            $server = new DashboardServer($this->build, $dsn);
            $browsers = $this->start('watch_dashboards', $server->url, json_encode(array_values(self::PAGES)));
            /* A new server may spend one second of saved time budget on extra samples. */
            sleep($this->quick ? 1 : 10);
            $this->record('watched_drain', $this->meanRate($dsn));
            if (!$browsers->isRunning())
                throw new RuntimeException('a request of the open dashboards failed');
            $browsers->stop();
            unset($server);
        }
    }

    /* The server samples a large store about once a minute. A median of short drains would leave
     * that cost out, so this returns the mean rate of the drains of a whole minute. */
    private function meanRate(string $dsn): float
    {
        $count = $this->scaled(50_000);
        $secondsPerJob = [];
        for ($end = microtime(true) + ($this->quick ? 2 : 60); microtime(true) < $end;) {
            $this->call('push_backlog', $dsn, $count, '{}');
            $secondsPerJob[] = 1 / $this->timeDrain($dsn, processes: 1, maxJobs: 0, minExpected: $count)[0];
        }
        return count($secondsPerJob) / array_sum($secondsPerJob);
    }
}
