# SPDX-License-Identifier: MIT
"""With the failed-job driver database-uuids, a failed job is a row and a dead job (rule E4)."""
import json

import pytest
from application import DRIVER, POOL
from test_retry_commands import FLAKY, STORE, succeed
from test_retry_commands import jobqueue


@pytest.fixture
def worker():
    return POOL


@pytest.fixture
def app(make_app, worker):
    """Has one failed job, whose id is `job_id`."""
    with make_app(worker) as app:
        app.job_id = app.php(f"echo Queue::push(job('a', {FLAKY}));")
        app.work()
        yield app


def records(app):
    """Returns the numbers of rows and of dead jobs."""
    return len(app.failed_jobs()), int(
        app.php(f"echo count({STORE}->jobs(Queue::getQueue(), 'dead'));")
    )


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_queue_retry_keeps_the_id_and_the_history(app):
    app.artisan("queue:retry", "all")
    app.work()
    history = json.loads(app.php(f"echo json_encode({STORE}->find('{app.job_id}')?->history);"))
    assert [attempt["class"] for attempt in history] == ["DomainException"] * 2
    assert records(app) == (1, 1)


def test_a_retry_in_the_store_deletes_the_row(app):
    app.php(f"{STORE}->retry('{app.job_id}');")
    assert succeed(app) == ["a 1"]
    assert records(app) == (0, 0)


def test_a_job_that_is_retried_in_both_places_runs_once(app):
    app.php(f"{STORE}->retry('{app.job_id}');")
    app.artisan("queue:retry", "all")
    assert succeed(app) == ["a 1"]


def test_queue_retry_skips_a_job_that_has_succeeded_since_it_read_the_row(app):
    app.open_gate()
    app.php(
        rf"""Event::listen(function (Illuminate\Queue\Events\JobRetryRequested $event) {{
            {STORE}->retry('{app.job_id}');
            Queue::pop()->fire();
        }});
        Artisan::call('queue:retry all');"""
    )
    app.work()
    assert app.notes() == ["a 1", "a failed: DomainException", "a 1"]


def test_a_row_is_retried_without_its_dead_job(app):
    jobqueue(app, "delete", app.job_id)
    app.artisan("queue:retry", "all")
    assert succeed(app) == ["a 1"]


def test_a_row_can_be_pushed_to_another_queue(app):
    other = f"'{app.queue}-other'"
    app.php(f"Queue::pushRaw(DB::table('failed_jobs')->value('payload'), {other});")
    assert app.php(f"echo Queue::size(), Queue::size({other});") == "01"
    assert records(app) == (1, 0)


@pytest.mark.parametrize(
    "command, left",
    [
        ("queue:forget ID", 0),
        ("queue:flush", 0),
        ("queue:prune-failed --hours=-1", 0),
        ("queue:prune-failed", 1),
    ],
)
def test_laravels_commands_delete_both_records(app, command, left):
    assert records(app) == (1, 1)
    app.artisan(*command.replace("ID", app.job_id).split())
    assert records(app) == (left, left)


def test_a_job_that_fails_again_before_queue_retry_has_ended_keeps_both_records(app):
    app.php(
        """DB::beforeExecuting(function ($sql) {
            if (str_starts_with($sql, 'delete from "failed_jobs"') && @mkdir(storage_path('once'))) {
                Artisan::call('queue:work --once');
            }
        });
        Artisan::call('queue:retry all');"""
    )
    assert (app.notes().count("a 1"), records(app)) == (2, (1, 1))


def test_a_job_that_jobqueue_gives_up_on_has_a_row_too(pool):
    pool.configure({"queue.connections.tested.options": {"maxCrashes": 1}})
    pool.php("dispatch(job('a', fn () => is_file(storage_path('gate')) || crash(), tries: 9));")
    pool.work()
    assert records(pool) == (1, 1)
    pool.artisan("queue:retry", "all")
    assert (succeed(pool), records(pool)) == (["a 1"], (0, 0))
