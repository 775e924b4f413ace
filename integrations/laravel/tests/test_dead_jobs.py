# SPDX-License-Identifier: MIT
"""A failed job is both a row of failed_jobs and a dead job, and a retry of either runs it once."""
import json

import pytest
from application import DRIVER, POOL

# The job fails until the test calls open_gate().
DISPATCH = "dispatch(job('a', fn () => throw_unless(is_file(storage_path('gate')), new DomainException('boom'))));"
FAILED = ["a 1", "a failed: DomainException"]
STORE = "Queue::connection()->native()"
# The dashboard's buttons make the same calls.
RETRY_IN_STORE = f"{STORE}->retry(queue: Queue::getQueue());"
DELETE_IN_STORE = f"{STORE}->forget(queue: Queue::getQueue());"


def fail_a_job(app):
    app.php(DISPATCH)
    app.work()


def dead_jobs(app):
    jobs = f"{STORE}->dead(Queue::getQueue())"
    return json.loads(app.php(f"echo json_encode(array_column({jobs}, 'lastError', 'id'));")) or {}


def assert_runs_once_more(app):
    app.open_gate()
    app.work()
    assert app.notes()[-3:] == [*FAILED, "a 1"]
    assert app.failed_jobs() == []
    assert dead_jobs(app) == {}


@pytest.mark.parametrize("worker", [DRIVER, pytest.param(POOL, marks=pytest.mark.slow)])
def test_a_failure_is_a_dead_job_that_can_be_retried_in_the_store(make_app, worker):
    with make_app(worker) as app:
        fail_a_job(app)
        [error] = dead_jobs(app).values()
        assert (error["class"], error["message"]) == ("DomainException", "boom")
        assert "TestJob->handle()" in error["trace"]
        app.php(RETRY_IN_STORE)
        app.work()
        assert app.notes() == FAILED * 2
        assert app.failed_jobs() == ["DomainException"]
        app.php(RETRY_IN_STORE)
        assert "Unable to find" in app.artisan("queue:retry", "all")
        assert_runs_once_more(app)


@pytest.mark.slow
@pytest.mark.parametrize("before", ["", DELETE_IN_STORE], ids=["dead", "deleted"])
def test_queue_retry_deletes_the_dead_job(pool, before):
    fail_a_job(pool)
    pool.php(before)
    pool.artisan("queue:retry", "all")
    assert dead_jobs(pool) == {}
    assert_runs_once_more(pool)


@pytest.mark.slow
def test_queue_retry_loses_a_race_with_a_retry_in_the_store(pool):
    fail_a_job(pool)
    output = pool.php(
        f"""$row = app('queue.failer')->all()[0];
        {RETRY_IN_STORE}
        rescue(fn () => event(new Illuminate\\Queue\\Events\\JobRetryRequested($row)), fn ($e) => print $e->getMessage());"""
    )
    assert "has just been retried elsewhere" in output
    assert_runs_once_more(pool)


@pytest.mark.slow
def test_another_package_can_wrap_the_provider(pool):
    pool.on_boot(
        """app()->extend('queue.failer', fn ($inner) => new class($inner) {
            function __construct(private $inner) {}
            function __call($method, $arguments) { return $this->inner->$method(...$arguments); }
        });"""
    )
    fail_a_job(pool)
    pool.php(RETRY_IN_STORE)
    assert_runs_once_more(pool)


@pytest.mark.slow
def test_forget_prune_and_flush_delete_the_dead_jobs_of_their_rows(pool):
    pool.php(f"{DISPATCH}\n" * 3)
    pool.work()
    [forgotten] = pool.query("SELECT uuid FROM failed_jobs WHERE id = 1")
    pool.artisan("queue:forget", forgotten)
    assert len(dead_jobs(pool)) == 2
    pool.php("DB::table('failed_jobs')->where('id', 2)->update(['failed_at' => '2020-01-01']);")
    assert "1 entries deleted" in pool.artisan("queue:prune-failed")
    [remaining] = dead_jobs(pool)
    assert remaining in pool.query("SELECT payload FROM failed_jobs")[0]
    pool.artisan("queue:flush")
    assert dead_jobs(pool) == {}


@pytest.mark.slow
@pytest.mark.parametrize("provider", ["database", "file", "null"])
def test_other_failed_job_providers(pool, provider):
    pool.query("ALTER TABLE failed_jobs RENAME uuid TO unused")
    pool.query("DROP INDEX failed_jobs_uuid_unique")
    pool.query("ALTER TABLE failed_jobs DROP unused")
    pool.configure({"queue.failed.driver": provider})
    count = "echo app('queue.failer')->count();"
    fail_a_job(pool)
    assert pool.php(count) == ("0" if provider == "null" else "1")
    pool.php(RETRY_IN_STORE)
    assert_runs_once_more(pool)
    assert pool.php(count) == "0"


@pytest.mark.slow
def test_a_job_that_was_cancelled_and_then_retried_in_the_store_runs_once(pool):
    pool.php(f"{STORE}->cancel(Queue::push(job('a')));")
    pool.work()
    pool.php(RETRY_IN_STORE)
    pool.work()
    pool.artisan("queue:retry", "all")
    pool.work()
    assert pool.notes() == ["a failed: RuntimeException", "a 1"]


@pytest.mark.slow
def test_a_job_that_is_retried_before_its_row_is_written_leaves_no_row(make_app):
    with make_app(DRIVER) as app:
        app.on_boot("Queue::failing(function () { record('failing'); wait_for_gate(); });")
        app.php("dispatch(job('a', fn () => throw_if(@mkdir(storage_path('first')))));")
        failing = app.start_worker("--once")
        app.wait_for("failing")
        app.php(RETRY_IN_STORE)
        app.work()
        app.open_gate()
        failing.output()
        assert app.notes() == ["a 1", "a failed: RuntimeException", "failing", "a 1"]
        assert app.failed_jobs() == []


@pytest.mark.slow
def test_the_row_outlives_a_dead_job_whose_retention_has_ended(make_app):
    with make_app(DRIVER) as app:
        app.configure({"queue.connections.tested.options": {"deadRetention": 600}})
        # Deleting the dead job stands in for the end of its retention.
        app.on_boot(f"Queue::failing(function () {{ {DELETE_IN_STORE} }});")
        fail_a_job(app)
        assert (app.failed_jobs(), dead_jobs(app)) == (["DomainException"], {})


@pytest.mark.slow
def test_fail_on_timeout_applies_again_after_a_retry_in_the_store(pool):
    pool.php(
        "dispatch(job('a', fn () => exec('sleep 60'), timeout: 2, tries: 3, failOnTimeout: true));"
    )
    pool.supervise()
    pool.php(RETRY_IN_STORE)
    pool.supervise()
    assert pool.notes() == ["a 1", "a failed: TimeoutExceededException"] * 2
