<?php
/* SPDX-License-Identifier: MIT
 *
 * Starts `jobqueue serve`, fills its store and acts as a browser, for dashboard.php.
 */

/* A running `jobqueue serve` and a client for it. */
final class DashboardServer
{
    public const TOKEN = 'the-token-of-the-benchmark';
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
        $this->process = new Subprocess(["$build/.libs/jobqueue", 'serve', "--dsn=$dsn", "--listen=$address",
            "--token-file=$build/bench/token"], interactive: false);
        for ($end = time() + 300; !(json_decode((string) self::get("$this->url/api/queues"))->sampled_at ?? null); usleep(100_000))
            if (time() > $end || !$this->process->isRunning())
                throw new RuntimeException('jobqueue serve did not sample the store');
    }

    public function __destruct()
    {
        $this->process->stop();
    }

    /* Returns false unless the request succeeds. */
    public static function get(string $url): string|false
    {
        return @file_get_contents($url, context: stream_context_create(['http' => ['header' => 'Authorization: Bearer ' . self::TOKEN]]));
    }

    /* Requests the paths one after another and returns the milliseconds that this took. */
    public static function load(string $url, array $paths): float
    {
        $start = hrtime(true);
        foreach ($paths as $path)
            if (self::get($url . $path) === false)
                throw new RuntimeException("GET $path failed: " . error_get_last()['message']);
        return (hrtime(true) - $start) / 1e6;
    }
}

/* Runs in subprocess.php. The queue "bench" gets the dead jobs. "orders" gets half of the ready
 * jobs, and the other queues share the rest. */
function fill_dashboard(string $dsn, string $jobs, string $queues): array
{
    $queue = new JobQueue\Queue($dsn, ['readTimeout' => 60]);
    $dead = max(100, intdiv((int) $jobs, 50));
    push_backlog($dsn, (string) $dead, '{}');
    ini_set('error_log', '/dev/null'); /* the worker logs every dead job */
    $code = (new JobQueue\Worker($queue, output: 'quiet', stopWhenEmpty: true))
        /* Without an open connection, the child would reconnect to report each dead job. */
        ->on('child.started', fn () => $queue->ping())
        ->handle('noop', fn (JobQueue\Job $job) => $job->fail('benchmark'))
        ->run([QUEUE]);
    ini_restore('error_log');
    $queue->pushMany((function () use ($jobs, $queues, $dead) {
        for ($i = $dead + 1; $i < $jobs; $i++)
            yield ['noop', payload($i), 'queue' => $i % 2 ? 'orders' : 'tenant' . intdiv($i, 2) % ($queues - 2)];
    })(), fn (array $ids) => null);
    $queue->push('noop', payload(0), queue: 'orders', id: 'sample-job');
    return ['code' => $code];
}

/* Runs in subprocess.php until it is stopped. Each of ten dashboards shows another page and reloads
 * it every two seconds. */
function watch_dashboards(string $url, string $pages): array
{
    $pages = json_decode($pages);
    for ($i = 0; ; $i = ($i + 1) % 10) {
        $milliseconds = DashboardServer::load($url, $pages[$i % count($pages)]);
        usleep((int) max(0, 200_000 - $milliseconds * 1000));
    }
}
