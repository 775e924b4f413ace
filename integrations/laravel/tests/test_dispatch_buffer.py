# SPDX-License-Identifier: MIT
"""With after_commit unset, a dispatch to Redis waits for its transaction, and is never discarded.

test_random_requests.py covers the ways in which a transaction can end.
"""
import os

import pytest
from application import DRIVER, POOL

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


def size(app):
    return int(app.php("echo Queue::size();"))


# ---- when the job is sent ------------------------------------------------------------------------


@pytest.mark.smoke
def test_a_commit_callback_that_throws_loses_no_job(app):
    app.php(
        """DB::beginTransaction();
        dispatch(job('a'));
        DB::transaction(fn () => DB::afterCommit(fn () => throw new DomainException));
        record(Queue::size());
        rescue(DB::commit(...));
        record(Queue::size());"""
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
        record(Queue::size());"""
    )
    assert app.notes() == [1]


@pytest.mark.parametrize("call", ["dispatch_sync(job('sync'))", "Artisan::call('inspire')"])
def test_a_nested_job_or_command_does_not_end_the_wait(app, call):
    app.php(f"DB::beginTransaction(); dispatch(job('a')); {call}; record(Queue::size());")
    assert app.notes()[-1] == 0


@pytest.mark.parametrize("setup", ["DB::unsetEventDispatcher()", "Event::fake()"])
def test_the_commit_sends_a_job_without_events(app, setup):
    app.php(f"{setup}; DB::transaction(fn () => Queue::push(job('a'))); record(Queue::size());")
    assert app.notes() == [1]


def test_the_transaction_around_a_test_does_not_count(app):
    app.php(
        r"""$manager = new Illuminate\Foundation\Testing\DatabaseTransactionsManager([DB::getName()]);
        DB::setTransactionManager(app()->instance('db.transactions', $manager));
        DB::beginTransaction();
        dispatch(job('a'));
        DB::transaction(fn () => [Queue::push(job('b')), record(Queue::size())]);
        record(Queue::size());"""
    )
    assert app.notes() == [1, 2]


def test_a_delay_counts_from_the_dispatch(app):
    app.php(
        """Date::setTestNow(now());
        DB::beginTransaction();
        dispatch(job('a'))->delay(600);
        Queue::bulk([job('b', delay: 600), job('c', delay: 1200)]);
        Date::setTestNow(now()->addSeconds(600));
        DB::commit();
        record([Queue::pendingSize(), Queue::delayedSize()]);"""
    )
    assert app.notes() == [[2, 1]]


@pytest.mark.parametrize(
    "end", ["return", "exit", "throw new Error", "str_repeat(storage_path(), 1 << 30)"]
)
def test_the_end_of_a_command_sends_the_jobs_of_an_open_transaction(app, end):
    script = app.storage / "ends.php"
    script.write_text(
        f"<?php ini_set('memory_limit', '128M'); DB::beginTransaction(); dispatch(job('a')); {end};"
    )
    app.start("script", script).status()
    assert size(app) == 1


@pytest.mark.parametrize("worker", [DRIVER, POOL])
@pytest.mark.parametrize("end", ["null", "DB::disconnect()", "exit", "sleep(600)"])
def test_the_end_of_a_job_sends_the_jobs_of_its_transaction(make_app, store, worker, end):
    with make_app(worker) as app:
        use_redis(app).php(
            f"""$body = fn () => [DB::beginTransaction(), Queue::push(job('b'), '', 'to-{app.queue}'), {end}];
            dispatch(job('a', $body, timeout: 1));
            dispatch(job('next', fn () => record(Queue::size('to-{app.queue}'))));"""
        )
        app.redeliver_soon()
        app.supervise()
        assert 1 in app.notes()


def test_a_forked_process_leaves_the_jobs_to_its_parent(app):
    app.php(
        """DB::beginTransaction();
        dispatch(job('a'));
        pcntl_fork() ? pcntl_wait($status) : exit;
        record(Queue::size());"""
    )
    assert (app.notes(), size(app)) == ([0], 1)


def test_a_forked_process_does_not_wait_for_the_transaction_of_its_parent(app):
    """spatie/fork ends its processes with SIGKILL."""
    app.php(
        """DB::beginTransaction();
        pcntl_fork() ? pcntl_wait($status) : [Queue::push(job('a')), crash()];"""
    )
    assert size(app) == 1


@pytest.mark.parametrize("end", ["commit", "rollBack"])
def test_a_forked_process_that_ends_the_transaction_sends_its_jobs(app, end):
    """Tinker continues in a new process after each line, and kills the previous one."""
    app.php(
        f"""DB::beginTransaction();
        dispatch(job('a'));
        pcntl_fork() && pcntl_wait($status) && pcntl_exec('/bin/true');
        DB::{end}();
        record(Queue::size());"""
    )
    assert app.notes() == [1]


def test_the_end_of_an_octane_task_sends_the_jobs_of_an_open_transaction(app):
    app.php(
        r"""DB::beginTransaction();
        dispatch(job('a'));
        event('Laravel\Octane\Contracts\OperationTerminated');
        record(Queue::size());"""
    )
    assert app.notes() == [1]


def test_a_large_transaction_sends_its_oldest_jobs_early(app):
    app.on_boot("Event::forget('Illuminate\\Queue\\Events\\*');")
    app.php(
        """DB::transaction(function () {
            dispatch(job('a')); // The classes that this loads take more memory if OPcache lacks them.
            $before = memory_get_usage();
            for ($i = 1; $i < 10_000; $i++) dispatch(job('a'));
            record([Queue::size(), (memory_get_usage() - $before) >> 20]);
        });"""
    )
    [[sent, megabytes]] = app.notes()
    assert 6000 < sent < 8000 and megabytes < 12
    assert size(app) == 10_000


def test_a_large_batch_needs_little_memory_besides_its_jobs(app):
    app.on_boot("Event::forget('Illuminate\\Queue\\Events\\*');")
    app.php(
        """$jobs = array_map(fn () => job('a'), range(1, 25_000));
        Bus::batch($jobs)->dispatch();
        record((memory_get_peak_usage() - memory_get_usage()) >> 20);"""
    )
    assert app.notes()[0] < 20 and size(app) == 25_000


# ---- failures ------------------------------------------------------------------------------------


def test_an_outage_at_a_rollback_is_only_reported(app):
    app.configure(OUTAGE)
    app.php(CATCH % "DB::transaction(fn () => [Queue::push(job('a')), throw new DomainException])")
    assert app.notes() == ["DomainException"]
    assert r"may be lost (1 × laravel:Fixtures\TestJob)" in app.log()


def test_an_outage_at_a_commit_is_thrown_after_the_callbacks(app):
    app.configure(OUTAGE)
    body = (
        "Queue::push(job('a')), Queue::push(job('b')), DB::afterCommit(fn () => record('callback'))"
    )
    app.php(CATCH % f"DB::transaction(fn () => [{body}])")
    assert app.notes() == ["callback", "StoreException"]
    assert app.log().count("ERROR") == 1 and "may be lost (2 × " in app.log()


def test_an_outage_fails_the_dispatch_of_a_batch(app):
    app.configure(OUTAGE)
    app.php(CATCH % "Bus::batch([job('a'), job('b')])->dispatch()")
    assert (app.notes(), app.query("SELECT id FROM job_batches")) == (["StoreException"], [])


def test_an_outage_at_an_early_send_is_thrown_although_its_report_dispatches(app):
    app.configure(OUTAGE)
    app.php(
        r"""$notify = fn (Throwable $e) => DB::transactionLevel() ? Queue::push(job(str_repeat('a', 100_000))) : null;
        app(Illuminate\Contracts\Debug\ExceptionHandler::class)->reportable($notify);
        ini_set('memory_limit', '128M');
        DB::beginTransaction();
        """
        + CATCH % "while (true) Queue::push(job(str_repeat('a', 100_000)))"
    )
    assert app.notes() == ["StoreException"]


def test_a_rejected_job_does_not_take_others_with_it(app):
    pushes = "Queue::push(job('a'), '', str_repeat('q', 200)), Queue::push(job('b'))"
    app.php(CATCH % f"DB::transaction(fn () => [{pushes}])")
    assert (app.notes(), size(app)) == (["ValueError"], 1)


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


def test_a_duplicate_gets_the_id_of_the_stored_job(app):
    app.on_boot(r"#[JobQueue\Laravel\Attributes\Unique] class Once extends Fixtures\DurableJob {}")
    app.php(
        """$id = Queue::push(job('a', class: 'Once'));
        $duplicate = job('a', class: 'Once');
        DB::transaction(fn () => Queue::push($duplicate));
        record($duplicate->jobId() === $id);"""
    )
    assert app.notes() == [True]
