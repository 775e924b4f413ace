# SPDX-License-Identifier: MIT
"""A dead job expires after a week if its row in failed_jobs can replace it (rule F4)."""
import sqlite3
from contextlib import closing

import pytest
from application import DRIVER, POOL, run_on_server
from test_retry_commands import FLAKY, STORE, succeed

CONNECTION = "queue.connections.tested"
DISPATCH = f"dispatch(job('a', {FLAKY}));"
WEEK = 7 * 24


@pytest.fixture
def worker():
    return POOL


@pytest.fixture
def app(make_app, worker):
    with make_app(worker) as app:
        app.configure({f"{CONNECTION}.dsn": f"sqlite:{app.storage}/queue.db"})
        yield app


def run(app, code):
    app.php(code)
    app.work()


def work_later(app, hours=WEEK + 1):
    """Makes the dead jobs older, and runs a worker whose pass is due."""
    with closing(sqlite3.connect(app.storage / "queue.db")) as store, store:
        store.execute("UPDATE jobqueue_job SET died_at = died_at - ?", [hours * 3_600_000])
    log = app.log()
    run(app, "Cache::forget('jobqueue:expiry:tested');")
    assert app.log() == log


def dead_jobs(app):
    return int(app.php(f"echo {STORE}->delete(all: true, dryRun: true);"))


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_the_dead_job_expires_after_a_week_and_its_row_stays(app):
    run(app, DISPATCH)
    work_later(app, WEEK - 1)
    assert dead_jobs(app) == 1
    work_later(app, 2)
    assert (dead_jobs(app), len(app.failed_jobs())) == (0, 1)


@pytest.mark.parametrize(
    "code, notes",
    [
        (DISPATCH, ["a 1"]),
        (f"dispatch(job('a', {FLAKY}, Fixtures\\DurableUniqueJob::class, tries: 1));", ["a 1"]),
        (f"Bus::chain([job('a', {FLAKY}), job('b')])->dispatch();", ["a 1", "b 1"]),
        (
            f"""Bus::batch([job('a', {FLAKY})])->allowFailures()
                ->then(fn () => record('then'))->dispatch();""",
            ["a 1", "then"],
        ),
    ],
    ids=["plain", "unique", "chain", "batch"],
)
def test_queue_retry_runs_an_expired_job(app, code, notes):
    run(app, code)
    work_later(app)
    assert dead_jobs(app) == 0
    app.artisan("queue:retry", "all")
    assert (succeed(app), app.failed_jobs()) == (notes, [])


def test_an_expired_job_returns_to_its_group(app):
    run(app, f"dispatch(job('a', {FLAKY}))->onGroup('shop');")
    work_later(app)
    assert dead_jobs(app) == 0
    app.artisan("queue:retry", "all")
    assert app.php(f"echo {STORE}->jobs(state: 'waiting')[0]->group;") == "shop"
    assert succeed(app) == ["a 1"]


def test_a_job_that_jobqueue_gave_up_on_expires_too(app):
    app.configure({f"{CONNECTION}.options": {"maxCrashes": 1, "persistent": True}})
    run(app, "dispatch(job('a', fn () => crash(), tries: 9));")
    work_later(app)
    assert (dead_jobs(app), len(app.failed_jobs())) == (0, 1)


@pytest.mark.parametrize(
    "code, count",
    [
        (f"{STORE}->cancel(Queue::push(job('a')));", 1),
        (
            """dispatch(durable('a', function ($job) {
                $job->step('one', time(...));
                throw new DomainException;
            }, tries: 1));""",
            1,
        ),
        (
            f"""$child = job('child', {FLAKY});
            dispatch(durable('a', fn ($job) => $job->call('child', $child), tries: 1));""",
            2,
        ),
    ],
    ids=["cancelled", "steps", "child"],
)
def test_a_job_that_a_row_cannot_replace_stays(app, code, count):
    run(app, code)
    app.supervise()
    work_later(app)
    assert dead_jobs(app) == count


@pytest.mark.parametrize(
    "boot",
    [
        r"Event::listen(fn (Illuminate\Queue\Events\JobFailed $event) => throw new Error);",
        "Schema::dropIfExists('failed_jobs');",
        "config(['queue.failed.driver' => 'null']);",
    ],
    ids=["listener throws", "no table", "null driver"],
)
def test_a_job_without_a_row_stays(app, boot):
    app.on_boot(boot)
    run(app, f"dispatch(durable('a', {FLAKY}, tries: 1));")
    work_later(app)
    assert dead_jobs(app) == 1


def test_the_next_pass_continues_behind_the_jobs_that_stay(app):
    run(app, DISPATCH)
    app.php(
        f"""{STORE}->pushMany(array_fill(0, 100, ['native', null, 'queue' => 'other']));
        while ($job = {STORE}->reserve('other')) $job->fail('no');"""
    )
    work_later(app)
    assert dead_jobs(app) == 101
    work_later(app, 0)
    assert dead_jobs(app) == 100


@pytest.mark.parametrize("setting", ["keep_dead", "options.keepDead"])
def test_keep_dead_0_keeps_every_job(app, setting):
    app.configure({f"{CONNECTION}.{setting}": 0})
    run(app, DISPATCH)
    work_later(app)
    assert dead_jobs(app) == 1


def test_queue_retry_runs_a_job_whose_keep_dead_has_ended_before_a_worker_deletes_it(app):
    app.configure({f"{CONNECTION}.keep_dead": 0.001})
    app.php(DISPATCH)
    app.artisan("queue:work", "--once")
    app.artisan("queue:retry", "all")
    assert succeed(app) == ["a 1"]


def test_queue_retry_runs_a_job_that_expires_during_the_command(app):
    run(app, f"Bus::batch([job('a', {FLAKY})])->allowFailures()->dispatch();")
    # The command reads the batch between finding the dead job and retrying it.
    app.php(
        f"""DB::beforeExecuting(function ($sql) {{
            if (str_contains($sql, 'job_batches')) {{
                (new JobQueue\\Queue(config('{CONNECTION}.dsn')))->delete(all: true);
            }}
        }});
        Artisan::call('queue:retry all');"""
    )
    assert succeed(app) == ["a 1"]


def test_a_job_expires_in_the_applications_database_server(app):
    app.use_database("postgres")
    run(app, DISPATCH)
    url = app.config[f"{CONNECTION}.dsn"]
    run_on_server(url, "UPDATE jobqueue.jobqueue_job SET died_at = died_at - 8 * 86400000")
    run(app, "Cache::forget('jobqueue:expiry:tested');")
    assert (dead_jobs(app), app.php("echo DB::table('failed_jobs')->count();")) == (0, "1")


def test_pruning_makes_no_store_call_for_each_expired_job(app):
    run(app, f"Queue::bulk(array_fill(0, 100, job('a', {FLAKY})));")
    empty_store = app.create_database("postgres")
    app.configure(
        {f"{CONNECTION}.dsn": empty_store, "database.connections.store": {"url": empty_store}}
    )
    assert "100 entries deleted" in app.artisan("queue:prune-failed", "--hours=-1")
    calls = "SELECT xact_commit FROM pg_stat_database WHERE datname = current_database()"
    assert int(app.php(f"echo DB::connection('store')->scalar('{calls}');")) < 100
