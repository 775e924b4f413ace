# SPDX-License-Identifier: MIT
"""Laravel takes a rerun for a job of its own."""
import pytest
from application import DRIVER, POOL
from test_dead_jobs import FLAKY, STORE, TIMED


@pytest.fixture(params=[DRIVER, POOL])
def app(make_app, request):
    with make_app(request.param) as app:
        app.configure({"queue.connections.tested.keep_done": 3600})
        yield app


def rerun(app, id):
    new = app.artisan("jobqueue", "rerun", id).splitlines()[-1]  # after any note
    app.work()
    return new


def test_a_done_job_runs_again_under_its_new_id(app):
    old = app.php("echo Queue::push(job('a', fn ($job) => record($job->job->uuid())));")
    app.work()
    new = rerun(app, old)
    assert app.notes() == ["a 1", old, "a 1", new]


def test_a_failed_rerun_has_its_own_row(app):
    old = app.php(f"echo Queue::push(job('a', {FLAKY}));")
    app.work()
    new = rerun(app, old)
    assert app.query("SELECT uuid FROM failed_jobs ORDER BY id") == [old, new]
    app.open_gate()
    app.artisan("queue:retry", new)
    app.work()
    assert app.query("SELECT uuid FROM failed_jobs") == [old]


def test_a_rerun_gets_a_new_deadline(app):
    app.on_boot(TIMED)
    old = app.php("echo Queue::push(job('a', class: Timed::class));")
    app.work()
    app.open_gate()
    rerun(app, old)
    assert app.notes() == ["a failed: MaxAttemptsExceededException", "a 1"]


def test_batches_chains_and_edits_are_refused(pool):
    pool.php(
        f"$a = job('a', {FLAKY});\nBus::batch([clone $a])->dispatch(); Bus::chain([$a, job('b')])->dispatch();"
    )
    pool.work()
    ids = pool.php(
        f"echo implode(' ', array_column({STORE}->jobs(Queue::getQueue(), 'dead'), 'id'));"
    ).split()
    assert pool.start("jobqueue", "rerun", *ids).output(1).count("retry it instead") == 2
    assert "not plain data" in pool.start("jobqueue", "retry", ids[0], "--set=name=c").output(1)
