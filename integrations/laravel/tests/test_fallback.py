# SPDX-License-Identifier: MIT
"""A switched application in a PHP without the extension."""
import os

import pytest
from application import wait_until
from test_new_application import app  # noqa: F401

NOTICE = "extension jobqueue is not loaded"


@pytest.fixture
def clone(app):  # noqa: F811
    app.artisan("jobqueue:install")
    app.extension = None
    app.query("DROP TABLE jobs")
    return app


def test_jobs_run_with_one_notice(clone):
    clone.configure({"jobqueue.replaces": ["database", "redis"]})
    clone.configure({"jobqueue.secret_keys": "A" * 43 + "="})
    output = clone.php(
        r"""
        DB::beginTransaction();
        dispatch(job('rolled back'));
        DB::rollBack();
        dispatch(job('later'))->delay(3600);
        $secret = JobQueue\Secret::of('password');
        dispatch(durable('steps', fn ($job) => record($job->step('s', $secret->reveal(...)))))->onConnection('redis');
        Bus::batch([job('member')])->then(fn () => record('then'))->dispatch();"""
    )
    assert clone.notes() == []
    output += clone.work("--processes=4")
    assert clone.notes() == ["steps 1", "password", "member 1", "then"]
    assert output.count(NOTICE) == clone.log().count(NOTICE) == 1


def test_start_serves_each_pool(clone):
    clone.configure({"jobqueue.pools.mail": {"queues": ["mail"], "tries": 2, "sleep": 1}})
    clone.php("dispatch(job('a', fn () => throw new DomainException))->onQueue('mail');")
    workers = clone.start("jobqueue:start")
    wait_until(lambda: "database@mail" in clone.artisan("queue:failed"), "the failed job")
    workers.terminate()
    assert workers.status() == 0
    assert clone.notes() == ["a 1", "a 2", "a failed: DomainException"]


@pytest.mark.parametrize("environment", ["production", "staging"])
def test_servers_do_not_fall_back(clone, monkeypatch, environment):
    monkeypatch.setenv("APP_ENV", environment)
    monkeypatch.setenv("QUEUE_CONNECTION", "sync")
    clone.configure({"jobqueue.replaces": ["sync"]})
    code = "try { Queue::push(job('a')); } catch (Exception $e) { echo $e->getMessage(); }"
    assert "pie install" in clone.php(code)
    assert "pie install" in clone.start("jobqueue:start").output(2)


def test_a_worker_with_the_extension_runs_the_jobs_of_a_php_without_it(clone):
    clone.php("dispatch(durable('a', fn ($job) => $job->sleep('nap', 0.1) ?? record('awake')));")
    clone.extension = os.environ["JOBQUEUE_EXTENSION"]
    worker = clone.start_worker()
    clone.wait_for("awake")
    clone.extension = None
    assert clone.php("echo Queue::size(); dispatch(job('b'));") == "0"
    clone.wait_for("b 1")
    worker.terminate()
    assert worker.status() == 0


def test_a_store_in_memory_follows_the_database_too(clone):
    clone.configure({"jobqueue.dsn": "memory:"})
    code = "DB::beginTransaction(); dispatch(job('a')); DB::rollBack(); echo ' ', Queue::size();"
    assert clone.php(code).split()[-1] == "0"


def test_a_pool_that_stops_when_empty_first_runs_the_jobs_in_the_file(clone):
    clone.php("dispatch(job('a'));")
    clone.extension = os.environ["JOBQUEUE_EXTENSION"]
    clone.work()
    assert clone.notes() == ["a 1"]


def test_a_job_from_the_file_has_its_arguments_and_tags(clone):
    clone.php(r"dispatch(job('a', order: 7, entry: new Fixtures\Entry(['id' => 5]), queue: 'q'));")
    clone.extension = os.environ["JOBQUEUE_EXTENSION"]
    clone.work()
    code = r"echo count(Queue::native()->jobs(arg: 'order=7', tag: 'Fixtures\Entry:5'));"
    assert clone.php(code) == "1"
