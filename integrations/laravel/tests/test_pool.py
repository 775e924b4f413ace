# SPDX-License-Identifier: MIT
"""Behaviour that stock Laravel does not have, including the deliberate differences."""
import os
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest
from application import wait_until


def dead_jobs(app):
    return int(app.php(f"echo count(Queue::native()->jobs('{app.queue}', 'dead', reason: 'any'));"))


def kill_whole_pool(master):
    os.kill(master, signal.SIGSTOP)
    for pid in [*Path(f"/proc/{master}/task/{master}/children").read_text().split(), master]:
        os.kill(int(pid), signal.SIGKILL)


@pytest.mark.smoke
def test_killing_the_whole_pool_fails_only_running_jobs(pool):
    pool.redeliver_soon()
    pool.php(
        r"""
        Queue::bulk(array_fill(0, 30, job('before')));
        Queue::bulk(array_fill(0, 2, job('running', fn () => wait_for_gate())));
        Queue::bulk(array_fill(0, 30, job('after')));
        """
    )
    master = pool.start_worker("--processes=2").pid
    wait_until(lambda: pool.notes().count("running 1") == 2, "both children to block")
    kill_whole_pool(master)
    pool.open_gate()
    pool.supervise()
    assert [pool.notes().count(f"{name} 1") for name in ("before", "running", "after")] == [
        30,
        2,
        30,
    ]
    assert pool.failed_jobs() == ["MaxAttemptsExceededException"] * 2


def test_final_attempt_does_not_start_again_after_the_whole_pool_is_killed(pool):
    pool.redeliver_soon()
    pool.php(
        r"""
        dispatch(job('own tries', fn () => wait_for_gate(), tries: 1));
        dispatch(job('released', fn ($job) => $job->attempts() < 2 ? $job->release() : wait_for_gate()));
        dispatch(job('threw', fn ($job) => throw_if($job->attempts() < 3) ?: wait_for_gate(), tries: 3));
        """
    )
    final = {"own tries 1", "released 2", "threw 3"}
    master = pool.start_worker("--processes=3", "--tries=2").pid
    wait_until(lambda: final <= set(pool.notes()), "the final attempts to block")
    kill_whole_pool(master)
    pool.open_gate()
    pool.supervise("--tries=2")
    assert [pool.notes().count(note) for note in final] == [1, 1, 1]
    assert pool.failed_jobs() == ["MaxAttemptsExceededException"] * 3


def test_only_the_final_attempt_is_recorded_in_advance(pool):
    pool.php(
        r"""
        foreach ([[], ['tries' => 3], ['tries' => 0], ['tries' => 1, 'retryUntil' => time() + 60]] as $properties) {
            $id = Queue::push(job('a', ...$properties));
            record((string) (Queue::native()->find($id)->options['recordStartsFrom'] ?? "the worker's"));
        }
        """
    )
    assert pool.notes() == ["the worker's", "3", "0", "0"]


def test_status_lines_equal_those_of_queue_work_with_few_calls_of_the_formatter(pool):
    pool.php(
        r"""
        use Symfony\Component\Console\{Formatter\OutputFormatter, Input\ArrayInput, Output\BufferedOutput};

        Illuminate\Support\Carbon::setTestNow('2030-01-01');
        $print = function (string $command, string $name, int $verbosity, bool $ansi): array {
            $formatter = new class () extends OutputFormatter {
                public int $tags = 0;

                public function format(?string $message): ?string
                {
                    $this->tags += substr_count($message, '</>');

                    return parent::format($message);
                }
            };
            $command = clone Artisan::all()[$command];
            $command->setInput($input = new ArrayInput([]));
            $command->setOutput(new Illuminate\Console\OutputStyle($input, $output = new BufferedOutput($verbosity, $ansi, $formatter)));
            $job = new Illuminate\Queue\Jobs\SyncJob(app(), json_encode(['job' => $name]), 'connection', 'queue');
            foreach (['starting', 'success', 'released_after_exception', 'failed'] as $status) {
                (function () use ($job, $status) {
                    $this->latestStartedAt = microtime(true) - 7200;
                    $this->writeOutputForCli($job, $status);
                })->call($command);
            }

            return [preg_replace('/[\d.]+MB/', 'MB', $output->fetch()), $formatter->tags];
        };
        $names = ['App\Jobs\Größe', 'a <b> <info>c</info> \\<d', str_repeat('long', 50)];
        foreach (Arr::crossJoin([20, 80, 200], $names, [16, 32, 64], [false, true]) as [$columns, $name, $verbosity, $ansi]) {
            putenv("COLUMNS=$columns");
            record([$print('queue:work', $name, $verbosity, $ansi)[0], ...$print('jobqueue:work', $name, $verbosity, $ansi)]);
        }
        """
    )
    assert "RUNNING" in pool.notes()[-1][0]
    for expected, printed, formatted_tags in pool.notes():
        assert printed == expected
        assert formatted_tags < 30


@pytest.mark.parametrize("persistent", ["false", "true"])
@pytest.mark.parametrize(
    "server, function", [("POSTGRES", "pg_backend_pid"), ("MARIADB", "connection_id")]
)
def test_children_have_their_own_database_connections(pool, server, function, persistent):
    url = os.environ.get(f"JOBQUEUE_TEST_{server}") or pytest.skip(f"needs a {server} server")
    pool.configure({"database.connections.server": {"url": url}})
    query = f"DB::connection('server')->scalar('SELECT {function}()')"
    pool.on_boot(
        f"config(['database.connections.server.options' => [PDO::ATTR_PERSISTENT => {persistent}]]);"
        f"{query};"
    )
    pool.php(
        f"Queue::bulk(array_fill(0, 2, job('a', fn () => [record({query}), wait_for_gate()])));"
    )
    pool.start_worker("--processes=2")
    wait_until(lambda: len(pool.notes()) == 4, "both jobs to query")
    assert len({note for note in pool.notes() if isinstance(note, int)}) == 2


def test_an_application_that_connects_while_booting_is_loaded_in_each_child(pool):
    pool.use_database("sqlite")
    pool.on_boot("app()->instance('raw', DB::getPdo()); define('BOOTED_IN', getmypid());")
    pool.php(
        "dispatch(job('a', fn () => record([app('raw') === DB::getPdo(), BOOTED_IN === getmypid()])));"
    )
    assert "preload" in pool.start_worker("--preload=true").output(status=1)
    assert pool.work("--processes=2").count("in each child") == 1
    assert pool.notes() == ["a 1", [True, True]]


@pytest.mark.parametrize("cache", ["sqlite", "postgres", "redis"])
def test_an_application_that_does_not_connect_while_booting_is_preloaded(pool, cache):
    if cache == "redis":
        url = os.environ.get("JOBQUEUE_TEST_REDIS") or pytest.skip("needs a Redis server")
        pool.configure(
            {
                "cache.default": "redis",
                "cache.prefix": pool.queue,
                "database.redis.cache": {"url": url},
            }
        )
    else:
        pool.use_database(cache)
    pool.configure({"app.maintenance": {"driver": "cache", "store": None}})
    pool.on_boot("define('BOOTED_IN', getmypid());")
    pool.php("dispatch(job('a', fn () => record(BOOTED_IN === getmypid())));")
    assert "in each child" not in pool.work()
    assert pool.notes() == ["a 1", False]


def test_a_child_that_is_replaced_passes_on_the_restart_flag(pool):
    leak = "strlen($GLOBALS['leak'] = str_repeat('x', 8 << 20))"
    pool.php(f"dispatch(job('a', fn () => Cache::forever('illuminate:queue:restart', {leak})));")
    assert pool.start_worker("--memory=1").status() == 0


@pytest.mark.parametrize("preload", ["true", "false"])
def test_a_replacement_child_obeys_an_earlier_restart_flag(pool, preload):  # rule K6
    """A command that calls queue:restart raises no event, and so sets only Laravel's flag."""
    pool.on_boot("Artisan::command('deploy', fn () => $this->call('queue:restart'));")
    crash = "function () { sleep(1); Artisan::call('deploy'); posix_kill(getmypid(), SIGKILL); }"
    pool.php(f"dispatch(job('a', {crash}, tries: 2));")
    assert pool.start_worker(f"--preload={preload}", "--stop-when-empty").status() == 0
    assert pool.notes() == ["a 1"]


@pytest.mark.parametrize("seconds", [-10, 3600], ids=["past", "future"])
def test_a_restart_flag_from_before_the_command_is_ignored(pool, seconds):  # rule K6
    pool.php(f"Cache::forever('illuminate:queue:restart', time() + {seconds}); dispatch(job('a'));")
    pool.work()
    assert pool.notes() == ["a 1"]


def test_the_limits_end_the_command(pool):  # rule G9
    pool.php("Queue::bulk(array_fill(0, 3, job('a')));")
    assert pool.start_worker("--max-jobs=2").status() == 0
    assert pool.notes() == ["a 1"] * 2
    assert pool.start_worker("--max-time=1", "--processes=2").status() == 0


@pytest.mark.parametrize(
    "option, body, reason",
    [
        ("--recycle-memory=1", "$GLOBALS['leak'] = str_repeat('x', 8 << 20)", "memory"),
        ("--max-jobs=1", "null", "max_jobs"),
        ("--max-time=1", "sleep(1)", "max_time"),
        ("--tries=1", "throw new PDOException('Lost connection')", "lost_connection"),
    ],
)
def test_a_limit_or_lost_connection_replaces_one_child(pool, option, body, reason):
    pool.on_boot("Queue::stopping(fn ($event) => record($event->reason->value ?? null));")
    pool.php("dispatch(job('long', fn () => wait_for_gate()));")
    worker = pool.start_worker("--processes=2", option)
    pool.wait_for("long 1")  # a pool that runs no job would exit at the limit (rule G9)
    pool.php(f"Queue::bulk(array_fill(0, 3, job('short', fn () => [insert(getmypid()), {body}])));")
    wait_until(lambda: len(set(pool.entries())) == 3, "three children to run the short jobs")
    assert worker.poll() is None
    assert reason in pool.notes()


@pytest.mark.parametrize("mode", ["--preload=true", "--preload=false", "--processes=0"])
def test_booting_does_not_count_against_the_memory_limit(pool, mode):
    pool.on_boot("$GLOBALS['large'] = str_repeat('x', 40 << 20);")
    pool.php("Queue::bulk(array_fill(0, 2, job('a', fn () => record(getmypid()))));")
    pool.work("--memory=30", mode)
    first, second = pool.notes()[1::2]
    assert first == second


@pytest.mark.parametrize("option", ["--memory", "--recycle-memory"])
def test_laravel_reads_a_memory_limit_in_percent(pool, option):
    pool.on_boot("Queue::stopping(fn ($event) => record($event->workerOptions->memory));")
    pool.work(f"{option}=80%")
    assert pool.notes() == ["80%"]


@pytest.mark.parametrize("option", ["--memory", "--recycle-memory"])
def test_a_memory_limit_may_have_a_unit(pool, option):
    """Rule A12."""
    pool.on_boot("Queue::stopping(fn ($event) => record((int) $event->workerOptions->memory));")
    pool.work(f"{option}=1G")
    assert 1024 <= pool.notes()[0] < 2048


def test_a_pool_may_have_a_memory_limit_in_percent(pool):
    pool.on_boot("Queue::stopping(fn ($event) => record($event->workerOptions->memory));")
    pool.configure({"jobqueue.pools.a": {"connection": "tested", "memory": "80%"}})
    pools = pool.start("jobqueue:start")
    pool.wait_for_loops(1)
    pools.terminate()
    assert (pools.status(), pool.notes()) == (0, ["80%"])


def test_the_memory_limit_stays_below_that_of_php(pool):
    pool.on_boot("ini_set('memory_limit', '128M'); $GLOBALS['large'] = str_repeat('x', 40 << 20);")
    pool.php("dispatch(job('a', fn () => strlen($GLOBALS['leak'] = str_repeat('x', 50 << 20))));")
    assert pool.start_worker("--processes=0", "--memory=90").status() == 12


@pytest.mark.parametrize("server", ["postgres"])
@pytest.mark.parametrize("preload", ["true", "false"])
def test_a_child_closes_its_database_connections(pool, server, preload):  # rule K7
    """MariaDB would log them as aborted. Only PostgreSQL counts them for each database."""
    pool.use_database(server)
    pool.php(
        """$query = fn () => DB::select('SELECT 1');
        dispatch(job('dispatches', fn () => Queue::later(600, job('later'))));
        dispatch(job('fails', fn () => DB::select('SELECT nothing')));
        dispatch(job('late', fn () => [app()->terminating($query), register_shutdown_function($query)]));"""
    )
    pool.work(f"--preload={preload}")
    statistics = "SELECT {} FROM pg_stat_database WHERE datname = current_database()"
    read = lambda column: pool.php(f"echo DB::scalar('{statistics.format(column)}');")  # noqa: E731
    wait_until(lambda: read("numbackends") == "1", "the end of the sessions")
    assert read("sessions_abandoned") == "0"


def test_an_error_between_jobs_only_delays_the_next_job(pool):
    pool.on_boot(
        "Queue::looping(function () { clearstatcache(); throw_if(is_dir(storage_path('outage'))); });"
    )
    pool.php("dispatch(job('a', fn () => mkdir(storage_path('outage')))); dispatch(job('b'));")
    pool.start_worker()
    wait_until(lambda: "ERROR" in pool.log(), "the error")
    wait_until(lambda: pool.events().count("WorkerStarting") == 2, "a new child")
    assert pool.notes() == ["a 1"]
    (pool.storage / "outage").rmdir()
    pool.wait_for("b 1")
    assert pool.log().count("ERROR") == 1


def test_rolling_restart_takes_jobs_while_an_old_job_finishes(pool):
    pool.on_boot("define('RELEASE', 'old');")
    job = (
        "job('a', fn () => [record(RELEASE), RELEASE === 'old' && wait_for_gate(), record('end')])"
    )
    pool.php(f"dispatch({job});")
    worker = pool.start_worker("--processes=2")
    pool.wait_for("old")
    pool.on_boot("define('RELEASE', 'new');")
    pool.artisan("queue:restart")
    pool.php(f"dispatch({job});")
    pool.wait_for("end")
    pool.open_gate()
    wait_until(lambda: pool.notes().count("end") == 2, "the old job")
    assert pool.notes() == ["a 1", "old", "a 1", "new", "end", "end"]
    assert worker.status() == 0


# rule K12
def test_queue_restart_replaces_the_code_in_opcache(pool):
    def deploy(release):
        pool.on_boot(f"define('RELEASE', '{release}');")
        os.utime(pool.storage / "boot.php", (1, 1))  # OPcache does not store new files

    job = "job('a', fn () => record([RELEASE, opcache_is_script_cached(storage_path('boot.php'))]))"
    pool.opcache = ["opcache.validate_timestamps=0", f"opcache.file_cache={pool.storage}"]
    deploy("old")
    pool.php(f"dispatch({job});")
    worker = pool.start_worker()
    pool.wait_for(["old", True])
    deploy("new")
    pool.artisan("queue:restart")
    assert worker.status() == 0
    pool.start_worker()
    pool.php(f"dispatch({job});")
    pool.wait_for(["new", True])


def test_queue_restart_leaves_the_pool_of_another_application_running(pool):
    pool.configure({"app.name": "Shop", "cache.prefix": "shop"})
    worker = pool.start_worker()
    pool.wait_for_loops(1)
    pool.configure({"app.name": "Blog", "cache.prefix": "blog"})
    pool.artisan("queue:restart")
    with pytest.raises(subprocess.TimeoutExpired):
        worker.wait(2)


@pytest.mark.parametrize("preload", ["true", "false"])
def test_persistent_pdo_on_sqlite(pool, preload):
    pool.use_database("sqlite")
    pool.configure({"database.connections.sqlite.options": {"12": True}})  # ATTR_PERSISTENT
    pool.php("dispatch(job('a', fn () => insert('a')));")
    pool.work(f"--preload={preload}")
    assert pool.entries() == ["a"]


def test_telescope_and_nightwatch_recognise_the_worker(pool):
    pool.configure({"telescope.ignore_commands": ["own"]})
    pool.on_boot(
        r"""record(config('telescope.ignore_commands'));
        Event::listen(fn (Illuminate\Console\Events\CommandStarting $event) => record($event->command));"""
    )
    pool.work()
    assert pool.notes() == [["own", "jobqueue", "jobqueue:start", "jobqueue:work"], "queue:work"]


def test_pool_survives_and_logs_a_crash(pool):
    pool.php("dispatch(job('a', fn () => crash()));")
    pool.work()
    assert pool.failed_jobs() == ["MaxAttemptsExceededException"]
    assert "SIGKILL" in (pool.storage / "logs/laravel.log").read_text()


def test_timeout_in_a_blocking_call_is_reported_once(pool):
    pool.php(
        r"""
        dispatch(job('a', function ($job) {
            $job->attempts() === 1 ? exec('sleep 600') : throw_if($job->attempts() === 2);
        }, tries: 3, timeout: 5));
        """
    )
    pool.work()
    assert pool.notes() == ["a 1", "a 2", "a 3"]
    assert pool.events().count("JobTimedOut") == 1


@pytest.mark.parametrize(
    "code, timeout",
    [("exec('sleep 600')", 1), ("sleep(600)", 1), ("[str_repeat('x', 200 << 20), sleep(600)]", 0)],
    ids=["blocked", "interrupted", "memory"],
)
def test_failure_of_a_killed_job_has_its_trace(pool, code, timeout):  # rule I6
    pool.on_boot(
        f"""
        function stuck() {{ ini_set('memory_limit', -1); return {code}; }}
        Queue::failing(fn ($e) => record(array_column($e->exception->getTrace(), 'function')));"""
    )
    pool.php(f"dispatch(job('a', fn () => stuck(), tries: 1, timeout: {timeout}));")
    pool.work("--max-memory=200")
    assert "stuck" in pool.notes()[-1][:2]


def test_end_of_drain_returns_the_job_without_unwinding(pool):
    pool.php(
        "dispatch(job('a', function () { try { wait_for_gate(); } finally { record('end'); } }));"
    )
    worker = pool.start_worker("--drain=0.2")
    pool.wait_for("a 1")
    worker.terminate()
    output = worker.output(13)  # a running job was interrupted
    assert "Requeued: Fixtures\\TestJob" in output and "will run again" in output
    pool.open_gate()
    pool.work()
    assert pool.notes() == ["a 1", "a 1", "end"]


def test_max_memory_kills_and_names_a_job_that_delays_a_restart(pool):  # rules G4, H1
    grow = "wait_for_gate(); $data = str_repeat(uniqid(), 25 << 20); sleep(600);"
    pool.php(f"dispatch(job('a', function () {{ ini_set('memory_limit', -1); {grow} }}));")
    worker = pool.start_worker("--max-memory=200", "--timeout=0")
    pool.wait_for("a 1")
    pool.artisan("queue:restart")
    wait_until(lambda: "Waiting for" in worker.log.read_text(), "the restart")
    pool.open_gate()
    assert "Crashed: Fixtures\\TestJob" in worker.output()


def test_a_hard_cancellation_is_no_failure_in_laravel(pool):
    job_id = pool.php("echo Queue::push(job('a', fn () => wait_for_gate(), tries: 3));")
    worker = pool.start_worker("--stop-when-empty")
    pool.wait_for("a 1")
    pool.php(f"Queue::native()->cancel('{job_id}', hard: true);")
    assert worker.status() == 0
    assert pool.notes() == ["a 1"]
    assert (len(pool.failed_jobs()), dead_jobs(pool)) == (0, 1)


def test_a_cancellation_is_not_reported_as_an_error(pool):
    pool.php("Queue::native()->cancel(Queue::push(job('a')));")
    pool.work()
    assert pool.notes() == []
    assert "removed from its queue" not in pool.log()


def test_zero_processes_keeps_the_callers_transaction(pool):
    pool.php(
        r"""
        DB::beginTransaction();
        dispatch(job('a', fn () => record(DB::transactionLevel())));
        Artisan::call('jobqueue:work', ['--processes' => 0, '--max-jobs' => 1]);
        """
    )
    assert pool.notes() == ["a 1", 1]


def test_a_feature_test_can_advance_the_clock_of_a_memory_store(pool):
    pool.configure({"queue.connections.tested.dsn": "memory:"})
    pool.php(
        r"""
        DB::beginTransaction();
        insert('of the test');
        dispatch(job('a', fn () => insert('of the job')))->delay(3600);
        dispatch(job('b', fn () => [DB::beginTransaction(), insert('left open')]))->delay(3600);
        JobQueue\Internal\QueueInternals::advanceTime(Queue::connection()->native(), 7200);
        Artisan::call('queue:work', ['--once' => true]);
        rescue(fn () => Queue::pop()->fire());
        record(DB::table('entries')->pluck('value'));
        """
    )
    assert pool.notes() == [
        "a 1",
        "b 1",
        "b failed: UncommittedTransaction",
        ["of the test", "of the job"],
    ]


def test_an_outage_of_the_store_and_the_cache_does_not_stop_the_pool(pool):
    server = [Path(__file__).resolve().parents[3] / "tools/server"]
    with tempfile.TemporaryDirectory() as parent:
        os.chmod(parent, 0o755)
        directory = f"{parent}/redis"
        start = [*server, "start", "redis", directory, "--owner", str(os.getpid()), "--durable"]
        dsn = subprocess.check_output(start, text=True).strip()
        pool.configure(
            {
                "queue.connections.tested.dsn": dsn,
                "cache.default": "redis",
                "database.redis.cache": {"url": dsn},
            }
        )
        pool.on_boot("rescue(fn () => Cache::get('settings'));")
        pool.php(
            "dispatch(job('a', function ($job) { wait_for_gate(); throw_if($job->attempts() === 1); }, tries: 2));"
        )
        worker = pool.start_worker("--processes=2")
        pool.wait_for("a 1")
        subprocess.check_call([*server, "stop", directory])
        pool.open_gate()
        wait_until(lambda: "WorkerStopping" in pool.events(), "a child to be replaced")
        subprocess.check_call([*server, "restart", directory], stdout=subprocess.DEVNULL)
        pool.php("dispatch(job('b'));")
        wait_until(lambda: {"a 2", "b 1"} <= set(pool.notes()), "both jobs")
        worker.terminate()
        assert worker.status() == 0
        subprocess.check_call([*server, "remove", directory])


def test_pool_refuses_to_discard_the_callers_transaction(pool):
    pool.php(
        r"""
        DB::transaction(function () {
            insert('kept');
            record(Artisan::call('jobqueue:work', ['--stop-when-empty' => true]));
        });
        """
    )
    assert (pool.notes(), pool.entries()) == ([2], ["kept"])


def test_job_names(pool):
    pool.php(
        "foreach ([Queue::push(job('a')), Queue::pushRaw('{}')] as $id)"
        " record(Queue::native()->find($id)->name);"
    )
    assert pool.notes() == [r"laravel:Fixtures\TestJob", "laravel:job"]


def test_configuration_errors(pool):
    pool.on_boot(r"Illuminate\Queue\Worker::popUsing('custom', fn () => null);")
    assert "does not use the jobqueue driver" in pool.start_worker("sync").output(status=2)
    assert "many" in pool.start_worker("--processes=many").output(status=2)
    assert "popUsing" in pool.start_worker("--name=custom").output(status=2)
    pool.configure({"queue.connections.tested.dsn": "foo://1"})
    assert "foo" in pool.start_worker().output(status=2)
    pool.configure({"queue.connections.tested.dns": "typo"})
    assert 'unknown key "dns"' in pool.start_worker().output(status=2)


def test_weights_share_the_pool_among_queues(pool):
    high, low = f"{pool.queue}-high", f"{pool.queue}-low"
    pool.php(
        f"""
        Queue::bulk(array_fill(0, 20, job('high')), '', '{high}');
        Queue::bulk(array_fill(0, 20, job('low')), '', '{low}');
        """
    )
    pool.work(f"--queue={high},{low}", "--weights=3,1")
    assert 2 <= pool.notes()[:16].count("low 1") <= 6
    assert "--once" in pool.start_worker("--once", "--weights=1").output(status=2)


def test_pool_keeps_working_after_it_has_grown_and_shrunk(pool):
    def size():
        return int(pool.php("echo Queue::native()->workers()[0]['processes'];"))

    pool.php("Queue::bulk(array_fill(0, 2, job('a', fn () => wait_for_gate())));")
    worker = pool.start_worker("--max-processes=2", "--scale-down-after=2")
    wait_until(lambda: len(pool.notes()) == 2, "a second child")
    pool.open_gate()
    wait_until(lambda: size() == 1 and "WorkerStopping" in str(pool.events()), "a child to exit")
    pool.php("dispatch(job('b'));")
    wait_until(lambda: "b 1" in pool.notes(), "the next job")
    assert "Scaling up to 2 processes: jobs are waiting" in worker.log.read_text()
    wait_until(lambda: "Scaling down to 1 process: child" in worker.log.read_text(), "the log line")
