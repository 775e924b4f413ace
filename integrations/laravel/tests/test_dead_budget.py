# SPDX-License-Identifier: MIT
"""Dead jobs that have a row in failed_jobs take about a tenth of Redis at most (rule F15)."""
import subprocess
import sys
from pathlib import Path

import pytest
from application import DRIVER, POOL

sys.path.append(str(Path(__file__).resolve().parents[3] / "python-ext/tests"))
from stores import private_server  # noqa: E402

pytestmark = pytest.mark.parametrize("store", ["redis"])

CONNECTION = "queue.connections.tested"
THROW = "fn () => throw new DomainException"
# Two such jobs fit into the budget. Each is larger than the step after which a check is due.
LARGE = f"job('a', {THROW}, tries: 1, document: str_repeat('x', 1_200_000))"


@pytest.fixture
def worker():
    return POOL


@pytest.fixture
def app(make_app, worker, store):
    with private_server(store) as dsn, make_app(worker) as app:
        app.configure({f"{CONNECTION}.dsn": dsn})
        redis(app, "config", "set", "maxmemory", "30mb")
        yield app


def redis(app, *command):
    client = "redis-cli", "-u", app.config[f"{CONNECTION}.dsn"]
    return subprocess.check_output([*client, *command], text=True).strip()


def push(app, count):
    return app.php(f"for ($i = 0; $i < {count}; $i++) echo Queue::push({LARGE}), ' ';").split()


def fail(app, count):
    """The last job has its own worker, whose check thus finds all earlier failures stored."""
    ids = []
    for part in filter(None, [count - 1, 1]):
        ids += push(app, part)
        app.work()
    return ids


def dead(app):
    """Returns the ids of the dead jobs, oldest first."""
    jobs = "Queue::native()->jobs(state: 'dead', reason: 'any')"
    return app.php(f"echo implode(' ', array_column({jobs}, 'id'));").split()[::-1]


def rows(app):
    return app.query("SELECT uuid FROM failed_jobs ORDER BY id")


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_the_oldest_dead_jobs_are_deleted_and_their_rows_stay(app):
    ids = fail(app, 5)
    assert not set(ids[:2]) & set(dead(app))
    assert (dead(app)[-2:], rows(app)) == (ids[-2:], ids)
    assert "Deleted the oldest dead jobs" in app.log()


def test_queue_retry_runs_a_deleted_job(app):
    id = fail(app, 4)[0]
    assert id not in dead(app)
    app.artisan("queue:retry", id)
    app.work()
    assert app.notes().count("a 1") == 5


@pytest.mark.parametrize("worker", [DRIVER])
def test_queue_work_leaves_no_failure_hooks_of_deleted_jobs(app):
    fail(app, 5)
    assert redis(app, "xlen", f"{{jobqueue:{app.queue}}}:hooks:p0") == "2"


@pytest.mark.parametrize("worker", [DRIVER])
def test_several_workers_keep_the_newest_jobs_and_all_rows(app):
    ids = push(app, 12)
    for process in [app.start_worker("--stop-when-empty") for _ in range(3)]:
        process.output()
    last = fail(app, 2)
    assert (dead(app), sorted(rows(app))) == (last, sorted(ids + last))


def test_a_job_whose_row_is_missing_stays(app):
    [id] = fail(app, 1)
    app.php("DB::table('failed_jobs')->delete();")
    second = fail(app, 4)[0]
    assert dead(app)[0] == id and second not in dead(app)


@pytest.mark.parametrize("worker", [DRIVER])
def test_every_job_stays_without_the_table(app):
    app.php("Schema::drop('failed_jobs');")
    assert fail(app, 4) == dead(app)


@pytest.mark.parametrize(
    "code, count",
    [
        ("Queue::native()->cancel(Queue::push(job('a')));", 1),
        (
            """dispatch(durable('a', function ($job) {
                $job->step('one', time(...));
                throw new DomainException;
            }, tries: 1));""",
            1,
        ),
        (
            f"""$child = job('child', {THROW});
            dispatch(durable('a', fn ($job) => $job->call('child', $child), tries: 1));""",
            2,
        ),
    ],
    ids=["cancelled", "steps", "child"],
)
def test_a_job_that_a_row_cannot_replace_stays(app, code, count):
    app.php(code)
    app.supervise()
    kept = dead(app)
    first = fail(app, 4)[0]
    assert len(kept) == count and dead(app)[:count] == kept and first not in dead(app)


@pytest.mark.parametrize("seconds", [0, 3600])
def test_keep_dead_keeps_the_jobs(app, seconds):
    app.configure({f"{CONNECTION}.keep_dead": seconds})
    assert fail(app, 4) == dead(app)


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_a_worker_that_starts_on_a_full_server_makes_room(app):
    redis(app, "config", "set", "maxmemory", "0")
    ids = fail(app, 12)
    redis(app, "config", "set", "maxmemory", "14mb")
    assert "OOM" in redis(app, "set", "session", "x")
    app.work()
    assert (dead(app), rows(app), redis(app, "set", "session", "x")) == (ids[-1:], ids, "OK")
