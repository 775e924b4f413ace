# SPDX-License-Identifier: MIT
"""With after_commit unset, a dispatch to Redis is stored at once, and held (rule B15).

test_random_requests.py covers the ways in which a transaction can end.
"""
import os
import sys
from pathlib import Path

import pytest
from application import DRIVER, POOL

sys.path.append(str(Path(__file__).resolve().parents[3] / "python-ext/tests"))
from stores import SERVER_TOOL, private_server_directory  # noqa: E402

pytestmark = pytest.mark.parametrize("store", ["redis"])

# Nothing listens on port 1.
OUTAGE = {"database.redis.default": {"url": "redis://127.0.0.1:1"}}
CATCH = "try { %s; } catch (Throwable $e) { record(class_basename($e)); }"


def use_redis(app):
    app.configure(
        {
            "database.redis.default": {"url": os.environ["JOBQUEUE_TEST_REDIS"]},
            "queue.connections.tested": {
                "driver": "jobqueue",
                "store": "redis",
                "queue": app.queue,
            },
        }
    )
    return app


@pytest.fixture
def app(pool, store):
    return use_redis(pool)


def ready(app):
    return int(app.php("echo Queue::pendingSize();"))


@pytest.fixture
def server(app):
    """Gives the application a Redis server of its own, and returns PHP code that controls it."""
    with private_server_directory("redis", "--durable", "--clock") as directory:
        dsn = (directory / "dsn").read_text().strip()
        app.configure({"database.redis.default": {"url": dsn}})
        yield lambda command, argument="": f"exec('{SERVER_TOOL} {command} {directory} {argument}')"


def seconds_held(app):
    """Returns the time from the push to the due time of each delayed job."""
    app.php(
        """$delay = fn ($job) => round($job->availableAt->format('U.v') - $job->enqueuedAt->format('U.v'));
        record(array_map($delay, Queue::native()->jobs(Queue::getQueue(), 'delayed')));"""
    )
    return sorted(app.notes()[-1])


# ---- when the job is released -------------------------------------------------------------------


@pytest.mark.smoke
def test_a_commit_callback_that_throws_loses_no_job(app):
    app.php(
        """DB::beginTransaction();
        dispatch(job('a'));
        DB::transaction(fn () => DB::afterCommit(fn () => throw new DomainException));
        record(Queue::pendingSize());
        rescue(DB::commit(...));
        record(Queue::pendingSize());"""
    )
    assert app.notes() == [0, 1]


def test_jobs_keep_their_order(app):
    app.php(
        """DB::transaction(function () {
            dispatch(job('a'));
            DB::transaction(fn () => Queue::bulk([job('b'), job('c')]));
            dispatch(job('d'))->afterCommit();
        });
        DB::beginTransaction();
        dispatch(job('e'));
        DB::disconnect();
        dispatch(job('f'));"""
    )
    app.work()
    assert app.notes() == [f"{name} 1" for name in "abcdef"]


def test_a_later_transaction_on_another_connection_does_not_hold_a_job_back(app):
    app.php(
        """DB::beginTransaction();
        dispatch(job('a'));
        DB::connection('stock')->beginTransaction();
        dispatch(job('b'));
        DB::commit();
        record(Queue::pendingSize());"""
    )
    assert app.notes() == [1]


@pytest.mark.parametrize("call", ["dispatch_sync(job('sync'))", "Artisan::call('inspire')"])
def test_a_nested_job_or_command_does_not_end_the_wait(app, call):
    app.php(f"DB::beginTransaction(); dispatch(job('a')); {call}; record(Queue::pendingSize());")
    assert app.notes()[-1] == 0


@pytest.mark.parametrize("setup", ["DB::unsetEventDispatcher()", "Event::fake()"])
def test_the_commit_releases_a_job_without_events(app, setup):
    app.php(
        f"{setup}; DB::transaction(fn () => Queue::push(job('a'))); record(Queue::pendingSize());"
    )
    assert app.notes() == [1]


def test_the_transaction_around_a_test_does_not_count(app):
    app.php(
        r"""$manager = new Illuminate\Foundation\Testing\DatabaseTransactionsManager([DB::getName()]);
        DB::setTransactionManager(app()->instance('db.transactions', $manager));
        DB::beginTransaction();
        dispatch(job('a'));
        DB::transaction(fn () => [Queue::push(job('b')), record(Queue::pendingSize())]);
        record(Queue::pendingSize());"""
    )
    assert app.notes() == [1, 2]


def test_a_job_keeps_its_own_delay(app):
    app.php(
        """DB::beginTransaction();
        dispatch(job('a'))->delay(100);
        Queue::bulk([job('b'), job('c', delay: 200), job('d', delay: 1200)]);
        DB::commit();"""
    )
    assert (ready(app), seconds_held(app)) == (1, [100, 200, 1200])


def test_one_call_releases_the_jobs_of_a_queue(app, server):
    app.php(
        """DB::beginTransaction();
        for ($i = 0; $i < 500; $i++) DB::transaction(fn () => [Queue::push(job('a')), Queue::bulk([job('b')])]);
        $cli = 'redis-cli -u ' . escapeshellarg(config('database.redis.default.url'));
        exec("$cli config resetstat");
        DB::commit();
        record(shell_exec("$cli info commandstats"));"""
    )
    assert "cmdstat_evalsha:calls=1," in app.notes()[0] and ready(app) == 1000


def test_a_store_in_memory_stands_for_redis_without_holds(app):
    app.configure({"queue.connections.tested.dsn": "memory:"})
    app.php(
        "DB::beginTransaction(); dispatch(job('a')); DB::rollBack(); record(Queue::pendingSize());"
    )
    assert (app.notes(), app.log()) == ([1], "")


@pytest.mark.parametrize(
    "end", ["return", "exit", "throw new Error", "str_repeat(storage_path(), 1 << 30)"]
)
def test_the_end_of_a_command_releases_the_jobs_of_an_open_transaction(app, end):
    script = app.storage / "ends.php"
    script.write_text(
        f"<?php ini_set('memory_limit', '128M'); DB::beginTransaction(); dispatch(job('a')); {end};"
    )
    app.start("script", script).status()
    assert ready(app) == 1


@pytest.mark.parametrize("worker", [DRIVER, POOL])
@pytest.mark.parametrize("end", ["null", "DB::disconnect()", "exit", "sleep(600)"])
def test_the_end_of_a_job_releases_the_jobs_of_its_transaction(make_app, store, worker, end):
    with make_app(worker) as app:
        use_redis(app).php(
            f"""$body = fn () => [DB::beginTransaction(), Queue::push(job('b'), '', 'to-{app.queue}'), {end}];
            dispatch(job('a', $body, timeout: 1));
            dispatch(job('next', fn () => record(Queue::pendingSize('to-{app.queue}'))));"""
        )
        app.redeliver_soon()
        app.supervise()
        assert 1 in app.notes()


def test_a_forked_process_leaves_the_jobs_to_its_parent(app):
    app.php(
        """DB::beginTransaction();
        dispatch(job('a'));
        pcntl_fork() ? pcntl_wait($status) : exit;
        record(Queue::pendingSize());"""
    )
    assert (app.notes(), ready(app)) == ([0], 1)


def test_a_forked_process_does_not_wait_for_the_transaction_of_its_parent(app):
    """spatie/fork ends its processes with SIGKILL."""
    app.php(
        """DB::beginTransaction();
        pcntl_fork() ? pcntl_wait($status) : [Queue::push(job('a')), crash()];"""
    )
    assert ready(app) == 1


@pytest.mark.parametrize("end", ["commit", "rollBack"])
def test_a_forked_process_that_ends_the_transaction_releases_its_jobs(app, end):
    """Tinker continues in a new process after each line, and kills the previous one."""
    app.php(
        f"""DB::beginTransaction();
        dispatch(job('a'));
        pcntl_fork() && pcntl_wait($status) && pcntl_exec('/bin/true');
        DB::{end}();
        record(Queue::pendingSize());"""
    )
    assert app.notes() == [1]


def test_the_end_of_an_octane_task_releases_the_jobs_of_an_open_transaction(app):
    app.php(
        r"""DB::beginTransaction();
        dispatch(job('a'));
        event('Laravel\Octane\Contracts\OperationTerminated');
        record(Queue::pendingSize());"""
    )
    assert app.notes() == [1]


def test_a_large_transaction_releases_its_jobs_early(app):
    app.on_boot("Event::forget('Illuminate\\Queue\\Events\\*');")
    app.php(
        """DB::transaction(function () {
            Queue::bulk(['Handler']); // The classes that this loads take more memory if OPcache lacks them.
            $before = memory_get_usage();
            for ($i = 0; $i < 600; $i++) Queue::bulk(array_fill(0, 100, 'Handler'));
            record([Queue::pendingSize(), (memory_get_usage() - $before) >> 20]);
        });"""
    )
    [[released, megabytes]] = app.notes()
    assert 50_000 < released < 55_000 and megabytes < 12
    assert ready(app) == 60_001


def test_a_large_batch_needs_little_memory_besides_its_jobs(app):
    app.on_boot("Event::forget('Illuminate\\Queue\\Events\\*');")
    app.php(
        """$jobs = array_map(fn () => job('a'), range(1, 25_000));
        Bus::batch($jobs)->dispatch();
        record((memory_get_peak_usage() - memory_get_usage()) >> 20);"""
    )
    assert app.notes()[0] < 20 and ready(app) == 25_000


# ---- failures ------------------------------------------------------------------------------------


@pytest.mark.smoke
def test_an_outage_fails_the_dispatch_and_so_its_transaction(app):
    app.configure(OUTAGE)
    app.php(CATCH % "DB::transaction(fn () => [insert('order'), Queue::push(job('a'))])")
    assert (app.notes(), app.entries(), app.log()) == (["StoreException"], [], "")


def test_an_outage_fails_over_to_the_next_connection(app):
    failover = {"driver": "failover", "connections": ["tested", "database"]}
    app.configure(OUTAGE | {"queue.connections.failover": failover})
    app.php("DB::transaction(fn () => dispatch(job('a'))->onConnection('failover') && true);")
    assert len(app.query("SELECT id FROM jobs")) == 1


@pytest.mark.parametrize("end", ["commit", "rollBack"])
def test_a_failed_release_is_only_logged(app, server, end):
    app.php(
        f"""DB::beginTransaction();
        dispatch(job('a'));
        DB::afterCommit(fn () => record('callback'));
        {server('stop')};
        DB::{end}();
        {server('restart')};"""
    )
    assert app.notes() == ["callback"] * (end == "commit")
    assert app.log().count("ERROR: Cannot release the jobs") == 1
    assert seconds_held(app) == [300]


def test_a_release_survives_a_restart_of_redis(app, server):
    restart = f"{server('stop')}, {server('restart')}"
    app.php(f"DB::transaction(fn () => [Queue::push(job('a')), {restart}]);")
    assert (ready(app), app.log()) == (1, "")


def test_a_kill_only_makes_a_unique_job_late(app, server):
    app.on_boot(
        r"class Once extends Fixtures\TestJob implements Illuminate\Contracts\Queue\ShouldBeUnique {}"
    )
    app.configure({"cache.default": "file"})
    script = app.storage / "killed.php"
    script.write_text("<?php DB::beginTransaction(); dispatch(job('a', class: 'Once')); crash();")
    app.start("script", script).status()
    app.php(f"{server('clock', 301)};")
    app.work()
    app.php("dispatch(job('b', class: 'Once'));")
    app.work()
    assert app.notes() == ["a 1", "b 1"]


def test_a_job_is_held_for_half_the_time_until_its_deadline(app):
    script = app.storage / "killed.php"
    script.write_text(
        "<?php DB::beginTransaction(); dispatch(job('a', retryUntil: time() + 201)); crash();"
    )
    app.start("script", script).status()
    assert seconds_held(app) == [100]


def test_a_listener_that_throws_leaves_no_job_held(app):
    app.php(
        r"Event::listen(Illuminate\Queue\Events\JobQueued::class, fn () => throw new DomainException);"
        + CATCH % "DB::transaction(fn () => Queue::bulk([job('a'), job('b')]))"
    )
    assert (app.notes(), ready(app)) == (["DomainException"], 2)


def test_a_partly_rejected_bulk_push_leaves_no_job_held(app):
    app.php(
        "Queue::native()->setCapacity(Queue::getQueue(), 2);"
        + CATCH % "DB::transaction(fn () => Queue::bulk([job('a'), job('b'), job('c')]))"
    )
    assert (app.notes(), ready(app)) == (["QueueFull"], 2)


def test_a_payload_that_is_pushed_twice_is_released_twice(app):
    app.php(
        """$uuid = (string) Str::uuid();
        Queue::createPayloadUsing(fn () => ['uuid' => $uuid]);
        DB::transaction(fn () => [Queue::push(job('a')), Queue::push(job('b')), Queue::bulk([job('c')])]);"""
    )
    assert ready(app) == 3


def test_an_outage_fails_the_dispatch_of_a_batch(app):
    app.configure(OUTAGE)
    app.php(CATCH % "Bus::batch([job('a'), job('b')])->dispatch()")
    assert (app.notes(), app.query("SELECT id FROM job_batches")) == (["StoreException"], [])


# ---- unique and debounced jobs -------------------------------------------------------------------

DEDUPLICATED = r"""
#[JobQueue\Laravel\Attributes\Unique] class Once extends Fixtures\TestJob {}
#[JobQueue\Laravel\Attributes\Debounce(60)]
class Latest extends Fixtures\TestJob { public $uniqueId = 'all'; }
#[JobQueue\Laravel\Attributes\Debounce(60, maxWait: 100)]
class Bounded extends Fixtures\TestJob { public $uniqueId = 'all'; }
#[JobQueue\Laravel\Attributes\Debounce(0)]
class Prompt extends Fixtures\TestJob { public $uniqueId = 'all'; }
"""
DISPATCHES = ["Queue::push(%s)", "Queue::bulk([%s])"]


@pytest.mark.parametrize("dispatch", DISPATCHES)
def test_a_duplicate_is_repeated_if_its_job_has_run_before_the_commit(app, dispatch):
    app.on_boot(DEDUPLICATED)
    app.php(
        f"""Queue::push(job('earlier', class: 'Once'));
        DB::beginTransaction();
        {dispatch % "job('duplicate', class: 'Once')"};
        Queue::native()->reserve(Queue::getQueue())->delete();
        DB::commit();"""
    )
    app.work()
    assert app.notes() == ["duplicate 1"]


@pytest.mark.parametrize("dispatch", DISPATCHES)
def test_the_duplicate_of_a_held_job_is_dropped(app, dispatch):
    app.on_boot(DEDUPLICATED)
    pushes = ", ".join(dispatch % f"job('{name}', class: 'Once')" for name in "ab")
    app.php(f"DB::transaction(fn () => [{pushes}]);")
    app.work()
    assert (app.notes(), seconds_held(app)) == (["a 1"], [])


def test_a_job_that_follows_a_cancelled_one_is_released(app):
    app.on_boot(DEDUPLICATED)
    app.php(
        """$id = Queue::push(job('cancelled', class: 'Once'));
        $running = Queue::native()->reserve(Queue::getQueue());
        Queue::native()->cancel($id);
        DB::transaction(fn () => Queue::push(job('next', class: 'Once')));
        $running->fail('stopped');"""
    )
    app.work()
    assert app.notes() == ["next 1"]


@pytest.mark.parametrize("dispatch", DISPATCHES)
def test_a_debounced_job_is_due_after_its_own_delay(app, server, dispatch):
    app.on_boot(DEDUPLICATED)
    pushes = ", ".join(dispatch % f"job('{name}', class: 'Latest')" for name in "ab")
    app.php(f"DB::transaction(fn () => [{pushes}]); {server('clock', 61)};")
    app.work()
    assert app.notes() == ["b 1"]


@pytest.mark.parametrize("end", ["commit", "rollBack"])
def test_a_debounced_job_keeps_the_payload_of_a_later_dispatch(app, server, end):
    app.on_boot(DEDUPLICATED)
    app.php(
        f"""DB::beginTransaction();
        Queue::push(job('old', class: 'Latest'));
        Queue::push(job('new', class: 'Latest')->beforeCommit());
        DB::{end}();
        {server('clock', 61)};"""
    )
    app.work()
    assert app.notes() == ["new 1"]


def test_a_debounced_dispatch_is_repeated_if_its_job_has_run_before_the_commit(app):
    app.on_boot(DEDUPLICATED)
    app.php(
        """DB::beginTransaction();
        Queue::push(job('held', class: 'Prompt'));
        Queue::push(job('other', class: 'Prompt')->beforeCommit());
        Queue::native()->reserve(Queue::getQueue())->delete();
        DB::commit();"""
    )
    app.work()
    assert app.notes() == ["held 1"]


def test_a_debounced_job_keeps_its_place(app):
    app.on_boot(DEDUPLICATED)
    app.php(
        "DB::transaction(fn () => Queue::bulk([job('a'), job('b', class: 'Prompt'), job('c')]));"
    )
    app.work()
    assert app.notes() == ["a 1", "b 1", "c 1"]


@pytest.mark.parametrize("dispatch", DISPATCHES)
def test_max_wait_applies_only_after_the_hold(app, server, dispatch):
    app.on_boot(DEDUPLICATED)
    app.php(
        f"""Queue::push(job('a', class: 'Bounded'));
        {server('clock', 50)};
        DB::transaction(fn () => {dispatch % "job('b', class: 'Bounded')"});"""
    )
    assert seconds_held(app) == [100]
    app.php(
        f"""DB::beginTransaction();
        {dispatch % "job('c', class: 'Bounded')"};
        {server('clock', 120)};
        record(Queue::pendingSize());
        DB::commit();
        record(Queue::pendingSize());"""
    )
    assert app.notes()[-2:] == [0, 1]


def test_a_debounced_job_gets_the_delay_of_the_last_dispatch(app, server):
    app.on_boot(DEDUPLICATED)
    app.php(
        f"""DB::beginTransaction();
        foreach ([0, 200, 200] as $delay) Queue::later($delay, job('a', class: 'Prompt'));
        DB::commit();
        {server('clock', 100)};
        record(Queue::pendingSize());
        {server('clock', 201)};
        record(Queue::pendingSize());"""
    )
    assert app.notes() == [0, 1]


# ---- jobs with steps -----------------------------------------------------------------------------


def test_a_signal_follows_its_job(app):
    app.php(
        """DB::beginTransaction();
        $id = Queue::push(durable('a', fn ($job) => record($job->waitFor('go'))));
        Queue::signal($id, 'go', 'signalled');
        DB::commit();"""
    )
    app.work()
    assert app.notes()[-1] == "signalled"


def test_a_signal_waits_for_the_transaction_and_reports_an_outage(app, server):
    body = (
        f"Queue::signal($id, 'go'), DB::afterCommit(fn () => record('callback')), {server('stop')}"
    )
    app.php(
        "$id = Queue::push(durable('a', fn ($job) => $job->waitFor('go')));"
        + CATCH % f"DB::transaction(fn () => [{body}])"
    )
    assert app.notes() == ["callback", "StoreException"]
    assert "may be lost (1 × go)" in app.log()


def test_a_duplicate_gets_the_id_of_the_stored_job(app):
    app.on_boot(r"#[JobQueue\Laravel\Attributes\Unique] class Once extends Fixtures\DurableJob {}")
    app.php(
        """$id = Queue::push(job('a', class: 'Once'));
        $duplicate = job('a', class: 'Once');
        DB::transaction(fn () => Queue::push($duplicate));
        record($duplicate->jobId() === $id);"""
    )
    assert app.notes() == [True]
