# SPDX-License-Identifier: MIT
"""Switching an application to jobqueue and back, with the commands of doc/switching/horizon.md."""
import json
import os
import re
from pathlib import Path

import pytest
from application import wait_until
from test_new_application import app  # noqa: F401
from test_retry_commands import FLAKY

PAGE = Path(__file__).resolve().parents[3] / "doc/switching/horizon.md"


def drain(app, heading, connection):  # noqa: F811
    """Runs the worker that a section names, until its queue:monitor shows no jobs."""
    section = PAGE.read_text().split(f"## {heading}")[1].replace("redis", connection)
    work, monitor = re.findall("^php artisan (.*)", section, re.MULTILINE)[:2]
    worker = app.start(*work.split(), "--sleep=0.1")
    wait_until(lambda: app.artisan(*monitor.split()).count("[0] OK") == 3, "empty queues")
    worker.terminate()
    assert worker.status() == 0


def remove_package(app):  # noqa: F811
    (app.skeleton / "config/jobqueue.php").unlink()
    manifest = json.loads((app.skeleton / "composer.json").read_text())
    manifest["extra"]["laravel"]["dont-discover"] = ["jobqueue/laravel"]
    (app.skeleton / "composer.json").write_text(json.dumps(manifest))
    app.extension = None
    app.artisan("package:discover")
    assert "jobqueue" not in app.artisan("list", "--raw")


@pytest.mark.parametrize("connection", ["database", "redis"])
def test_no_job_is_lost_by_switching_and_going_back(app, monkeypatch, connection):  # noqa: F811
    monkeypatch.setenv("QUEUE_CONNECTION", connection)
    if connection == "redis":
        if not app.php("echo extension_loaded('redis');"):
            pytest.skip("this PHP has no Redis client")
        monkeypatch.setenv("REDIS_URL", os.environ["JOBQUEUE_TEST_REDIS"])
        monkeypatch.setenv("REDIS_PREFIX", app.queue)
    app.php(
        f"""dispatch(job('fails-before', {FLAKY}));
        Artisan::call('queue:work --once');
        dispatch(job('fails-in-backlog', {FLAKY}));
        Bus::chain([job('backlog'), job('after-backlog')])->dispatch();"""
    )

    app.artisan("jobqueue:install")
    app.artisan("config:cache")
    app.artisan("queue:retry", "all")
    drain(app, "4. Deploy", connection)
    app.php(f"dispatch(job('fails-in-pool', {FLAKY}));")
    pools = app.start("jobqueue:start")
    wait_until(lambda: len(app.failed_jobs()) == 3, "the failures")
    pools.terminate()
    assert "WARN" not in pools.output()
    app.php(
        f"""dispatch(job('delayed'))->delay(3);
        Bus::chain([job('waiting'), job('after-waiting')])->dispatch();
        $member = job('fails-in-batch', {FLAKY});
        Bus::batch([$member])->allowFailures()->then(fn () => record('then'))->dispatch();"""
    )

    show_store = re.search("`php artisan (config:show .*?)`", PAGE.read_text())[1]
    monkeypatch.setenv("JOBQUEUE_STORE", app.artisan(*show_store.split()).split()[-1])
    config = app.skeleton / "config/jobqueue.php"
    config.write_text(re.sub(r"'replaces' => .*", "'replaces' => [],", config.read_text()))
    app.artisan("config:clear")
    drain(app, "Going back", connection)
    assert app.query("SELECT connection FROM failed_jobs") == [connection] * 4
    stored = app.query("SELECT payload FROM failed_jobs UNION SELECT options FROM job_batches")
    assert "JobQueue" not in str(stored)

    remove_package(app)
    app.open_gate()
    before = app.notes()
    app.artisan("queue:retry", "all")
    app.artisan("queue:work", "--stop-when-empty", "--sleep=0")
    done = [note for note in before if not note.startswith("fails")] + app.notes()[len(before) :]
    expected = "after-backlog after-waiting backlog delayed fails-before fails-in-backlog "
    expected += "fails-in-batch fails-in-pool then waiting"
    assert sorted(note.split()[0] for note in done) == expected.split()
    assert app.failed_jobs() == []


def test_install_leaves_dotenv_alone_and_can_be_repeated(app):  # noqa: F811
    files = app.skeleton / ".env", app.skeleton / ".env.example"
    before = [file.read_text() for file in files]
    assert "failed_jobs" not in app.artisan("jobqueue:install")
    app.query("DROP TABLE failed_jobs")
    assert "make:queue-failed-table" in app.artisan("jobqueue:install")
    assert "'replaces' => ['database']," in (app.skeleton / "config/jobqueue.php").read_text()
    assert [file.read_text() for file in files] == before


@pytest.mark.parametrize("environment", ["local", "production"])
def test_install_configures_one_process(app, monkeypatch, environment):  # noqa: F811
    assert "--tries" in app.artisan("jobqueue:install")
    monkeypatch.setenv("APP_ENV", environment)
    monkeypatch.setenv("DB_CONNECTION", "pgsql")
    pools = app.php(
        r"echo json_encode(app(JobQueue\Laravel\Configuration\Settings::class)->pools());"
    )
    expected = {"processes": 1, "tries": 1, "timeout": 60, "connection": "database"}
    assert json.loads(pools) == {"default": expected}


def test_install_mentions_horizon_only_if_it_has_a_file(app):  # noqa: F811
    app.configure({"horizon.silenced": ["set by another package"]})
    assert "horizon" not in app.artisan("jobqueue:install")
    (app.skeleton / "config/horizon.php").write_text("<?php return [];")
    assert "config/horizon.php" in app.artisan("jobqueue:install")


@pytest.mark.parametrize("default", ["sync", "sqs"])
def test_install_replaces_no_other_driver(app, monkeypatch, default):  # noqa: F811
    monkeypatch.setenv("QUEUE_CONNECTION", default)
    assert f"[{default}] was not replaced" in app.artisan("jobqueue:install")
    assert "'replaces' => []," in (app.skeleton / "config/jobqueue.php").read_text()


def test_start_warns_if_production_has_another_connection(app, monkeypatch):  # noqa: F811
    app.artisan("jobqueue:install")
    monkeypatch.setenv("QUEUE_CONNECTION", "redis")
    pools = app.start("jobqueue:start")
    app.wait_for_loops(1)
    pools.terminate()
    assert "[redis] does not use jobqueue" in pools.output()


def test_a_retry_on_the_restored_connection_deletes_the_dead_job(app):  # noqa: F811
    app.artisan("jobqueue:install")
    app.php(f"dispatch(job('a', {FLAKY}));")
    app.work()
    app.configure({"jobqueue.replaces": []})
    app.artisan("queue:retry", "all")
    dead = "Queue::connection('jobqueue')->native()->jobs(state: 'dead')"
    assert app.php(f"echo Queue::size(), count({dead});") == "10"
