<?php

/* SPDX-License-Identifier: MIT
 *
 * Starts `jobqueue serve`, fills its store and acts as a browser, for dashboard.php.
 */

/* A running `jobqueue serve` and a client for it. */
final class DashboardServer
{
    public const TOKEN = 'the-token-of-the-benchmark';
    private const PAGE_SIZE = 50;
    public readonly string $url;
    private Subprocess $process;

    /* Returns once the server has sampled every queue. */
    public function __construct(string $build, string $dsn)
    {
        $socket = stream_socket_server('tcp://127.0.0.1:0');
        $address = stream_socket_get_name($socket, false);
        fclose($socket);
        $this->url = "http://$address";
        file_put_contents("$build/bench/token", self::TOKEN);
        chmod("$build/bench/token", 0600);
        $this->process = new Subprocess(
            ["$build/.libs/jobqueue", 'serve', "--dsn=$dsn", "--listen=$address", "--token-file=$build/bench/token"],
            interactive: false,
        );
        for ($end = time() + 300; !$this->sampledAt(); usleep(100_000)) {
            if (time() > $end || !$this->process->isRunning()) {
                throw new RuntimeException('jobqueue serve did not sample the store');
            }
        }
    }

    public function __destruct()
    {
        $this->process->stop();
    }

    public function sampledAt(): ?string
    {
        return json_decode((string) self::get("$this->url/api/queues?limit=1"))->sampled_at ?? null;
    }

    /* Returns false unless the request succeeds. */
    public static function get(string $url): string|false
    {
        return @file_get_contents(
            $url,
            context: stream_context_create(['http' => ['header' => 'Authorization: Bearer ' . self::TOKEN]]),
        );
    }

    /* Requests the paths one after another and returns the milliseconds that this took. */
    public static function load(string $url, array $paths): float
    {
        $start = hrtime(true);
        foreach ($paths as $path) {
            for ($next = $path; $next !== null; $next = self::continuation($path, $reply)) {
                if (($reply = self::get($url . $next)) === false) {
                    throw new RuntimeException("GET $next failed: " . error_get_last()['message']);
                }
            }
        }
        return (hrtime(true) - $start) / 1e6;
    }

    /* The server stops a request after about 100 ms. This returns the request that gets the rest of
     * the page, or null. Without it, a slow page would seem to take only 100 ms. */
    private static function continuation(string $path, string $json): ?string
    {
        if (!preg_match('~^/api/(doctor|flows|schedules|jobs)(\?|$)(?!.*search)~', $path, $m)) {
            return null;
        }
        $reply = json_decode($json, true);
        $with = fn(string $name, ?string $value) => $value === null
            ? null
            : $path . ($m[2] ? '&' : '?') . "$name=" . urlencode($value);
        return match ($m[1]) {
            'doctor' => $reply['complete'] ? null : $path,
            'flows' => $with('from_queue', $reply['next_queue']),
            default => count($reply[$m[1]]) < self::PAGE_SIZE ? $with('after', $reply['next']) : null,
        };
    }
}

/* Runs in subprocess.php. The queue "bench" gets the dead jobs. "orders" gets half of the ready
 * jobs, and the other queues share the rest and have a schedule each. Twenty of them have flows,
 * and only the last one has delayed jobs. */
function fill_dashboard(string $dsn, string $jobs, string $queues): array
{
    $queue = new JobQueue\Queue($dsn, ['readTimeout' => 60]);
    $dead = max(100, intdiv((int) $jobs, 50));
    push_backlog($dsn, (string) $dead, '{}');
    ini_set('error_log', '/dev/null'); /* the worker logs every dead job */
    $code = (new JobQueue\Worker($queue, output: 'quiet', stopWhenEmpty: true))
        /* Without an open connection, the child would reconnect to report each dead job. */
        ->on('child.started', fn() => $queue->queues())
        ->handle('noop', fn(JobQueue\Job $job) => $job->fail('benchmark'))
        ->run([QUEUE]);
    ini_restore('error_log');
    $queue->pushMany(
        (function () use ($jobs, $queues, $dead) {
            for ($i = $dead + 1; $i < $jobs; $i++) {
                yield ['noop', payload($i), 'queue' => $i % 2 ? 'orders' : 'tenant' . intdiv($i, 2) % ($queues - 3)];
            }
        })(),
        fn(array $ids) => null,
    );
    for ($i = 0; $i < $queues - 3; $i++) {
        $queue->schedule("report$i", 'noop', every: 86400, queue: "tenant$i");
    }
    for ($i = 0; $i < 60; $i++) {
        $queue->batch([['noop', payload($i), 'queue' => 'tenant' . $i % 20]]);
        $queue->push('noop', payload($i), queue: 'tenant_last', delay: 86400);
    }
    $queue->push('noop', payload(0), queue: 'orders', id: 'sample-job');
    return ['code' => $code];
}

/* Runs in subprocess.php until it is stopped. Ten dashboards take turns with the pages, and each
 * loads one every two seconds. */
function watch_dashboards(string $url, string $pages): array
{
    $pages = json_decode($pages);
    for ($i = 0; ; $i++) {
        $milliseconds = DashboardServer::load($url, $pages[$i % count($pages)]);
        usleep((int) max(0, 200_000 - $milliseconds * 1000));
    }
}
