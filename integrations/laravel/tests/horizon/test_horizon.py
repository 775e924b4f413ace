# SPDX-License-Identifier: MIT
"""A switched application that still has Horizon. tests/applications/frameworks/test_laravel_13.py
runs this.
"""
import json
import os

import pytest
from application import VERSION, wait_until
from test_new_application import app  # noqa: F401


@pytest.fixture
def switched(app, monkeypatch):  # noqa: F811
    url = os.environ.get("JOBQUEUE_TEST_REDIS") or pytest.skip("needs a Redis server")
    monkeypatch.setenv("REDIS_URL", url)
    monkeypatch.setenv("REDIS_CLIENT", "predis")
    monkeypatch.setenv("APP_NAME", app.queue)
    monkeypatch.setenv("QUEUE_CONNECTION", "redis")
    assert "config/horizon.php" in app.artisan("jobqueue:install", "--store=database")
    return app


def test_horizon_runs_the_pools_and_its_status_is_theirs(switched):
    switched.on_boot(r"Event::listen('Laravel\Horizon\Events\*', fn ($name) => record($name));")
    switched.configure({"horizon.environments.local": {"mail": {"queue": ["mail"]}}})
    assert "Horizon is inactive." in switched.start("horizon:status").output(2)
    horizon = switched.start("horizon")
    switched.php("dispatch(job('a'))->onConnection('redis');")
    switched.wait_for("a 1")
    assert "Horizon is running." in switched.artisan("horizon:status")
    assert "jobqueue pause --all" in switched.start("horizon:pause").output(2)
    switched.artisan("jobqueue", "pause", "--all")
    assert "Horizon is paused." in switched.start("horizon:status").output(1)
    horizon.terminate()
    assert "serves Horizon's queue [mail]" in horizon.output()
    assert switched.notes() == ["a 1"]


def test_terminate_reaches_a_pool_that_does_not_see_the_cache(switched):
    switched.configure({"cache.default": "array"})
    worker = switched.start_worker()
    wait_until(lambda: switched.start("jobqueue", "status").status() == 0, "the worker")
    switched.artisan("horizon:terminate")
    assert worker.status() == 0


def test_forget_deletes_failed_jobs(switched):
    switched.php("dispatch(job('a', fn () => throw new DomainException));")
    switched.work()
    assert "TestJob" in switched.artisan("queue:failed")
    switched.artisan("horizon:forget", "--all")
    assert "TestJob" not in switched.artisan("queue:failed")


def test_horizons_driver_runs_a_job_that_has_failed_in_jobqueue(switched):
    switched.php("dispatch(job('a', fn () => throw new DomainException));")
    switched.work()
    switched.configure({"jobqueue.replaces": []})
    switched.artisan("queue:retry", "all")
    switched.artisan("queue:work", "--once")
    assert switched.notes() == ["a 1", "a failed: DomainException"] * 2


def test_horizon_refuses_to_run_only_some_of_its_supervisors(switched):
    switched.configure({"horizon.environments.local": {"old": {"connection": "redis-old"}}})
    assert "[supervisor-1]" in switched.start("horizon").output(2)


@pytest.mark.skipif(VERSION < 13, reason="artisan dev is new in Laravel 13")
def test_dev_starts_the_pools_beside_a_horizon_that_is_not_replaced(switched):
    switched.configure({"jobqueue.replaces": ["database"], "queue.default": "database"})
    processes = json.loads(switched.artisan("dev:list", "--json"))
    assert {"horizon", "jobqueue:start"} <= {each["command"].split()[2] for each in processes}
    assert "does not cover jobqueue" in switched.start("horizon:status").output(2)
