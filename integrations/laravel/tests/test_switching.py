# SPDX-License-Identifier: MIT
"""Switching an application to jobqueue and back, with the commands of doc/switching/."""
import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from application import wait_until
from test_new_application import app  # noqa: F401
from test_retry_commands import FLAKY

PAGES = Path(__file__).resolve().parents[3] / "doc/switching"


def section_of(page, heading):
    return (PAGES / f"{page}.md").read_text().split(f"## {heading}")[1].split("\n## ")[0]


def commands_in(section):
    return [line.split() for line in re.findall("^php artisan (.*)", section, re.MULTILINE)]


def run_old_jobs(app, page, connection):  # noqa: F811
    """Runs the page's worker for the old connection, until its queue:monitor shows no jobs."""
    section = section_of(page, {"horizon": "4. Deploy", "queue-work": "3. Run"}[page])
    work, monitor = commands_in(re.sub("(redis|database)-old", f"{connection}-old", section))
    worker = app.start(*work, "--sleep=0.1")
    wait_until(lambda: set(re.findall(r"\[(\d+)\]", app.artisan(*monitor))) == {"0"}, "no jobs")
    worker.terminate()
    worker.status()


def run_remaining_jobs(app, page):  # noqa: F811
    work, stats = commands_in(section_of(page, "Going back"))

    def is_empty():
        app.artisan(*work, "--sleep=0.1")
        # The worker's empty queues are listed too, if it happened to record their metrics.
        queues = json.loads(app.artisan(*stats, "--json"))["queues"]
        assert queues
        states = "ready", "delayed", "blocked", "reserved"
        return not any(queue[state] for queue in queues for state in states)

    wait_until(is_empty, "empty queues")


def remove_store(app, connection):  # noqa: F811
    """Runs the commands of removing.md, and returns the names that they have removed and left."""
    section = section_of("removing", {"redis": "Redis", "database": "SQLite"}[connection])
    blocks = re.findall(r"^```sh.*?\n(.*?)^```", section, re.S | re.M)
    if connection == "redis":
        url = os.environ["REDIS_URL"]
        prefix = app.artisan(*re.search("`php artisan (.*?)`", section)[1].split()).split()[-1]
        [code] = [block for block in blocks if "laravel-database-" in block]
        code = code.replace("redis://localhost:6379/2", url).replace("laravel-database-", prefix)
    else:
        file = re.search(r"In Laravel,[^`]*`(.*?)`", section)[1]
        file = file.replace("database/database.sqlite", f"{app.storage}/app.db")
        code = blocks[0].replace("queue.db", file)

    def names():
        if connection == "database":
            return {file.name for file in app.storage.glob("app.db*")}
        scan = ["redis-cli", "-u", url, "--scan", "--pattern", f"*{prefix}*"]
        return set(subprocess.check_output(scan, text=True).split())

    before = names()
    subprocess.run(["bash", "-euc", code], check=True)
    return before - names(), names()


def remove_package(app):  # noqa: F811
    (app.skeleton / "config/jobqueue.php").unlink()
    manifest = json.loads((app.skeleton / "composer.json").read_text())
    manifest["extra"]["laravel"]["dont-discover"] = ["jobqueue/laravel"]
    (app.skeleton / "composer.json").write_text(json.dumps(manifest))
    app.extension = None
    app.artisan("package:discover")
    assert "jobqueue" not in app.artisan("list", "--raw")


@pytest.mark.parametrize(
    "page, connection", [("queue-work", "database"), ("queue-work", "redis"), ("horizon", "redis")]
)
def test_no_job_is_lost_by_switching_and_back(app, monkeypatch, page, connection):  # noqa: F811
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
    run_old_jobs(app, page, connection)
    app.php(f"dispatch(job('fails-in-pool', {FLAKY}));")
    [work] = commands_in(section_of("queue-work", "4. Replace"))
    worker = app.start("jobqueue:start") if page == "horizon" else app.start(*work)
    wait_until(lambda: len(app.failed_jobs()) == 3, "the failures")
    worker.terminate()
    assert "WARN" not in worker.output()
    app.php(
        f"""dispatch(job('delayed'))->delay(3);
        Bus::chain([job('waiting'), job('after-waiting')])->dispatch();
        $member = job('fails-in-batch', {FLAKY});
        Bus::batch([$member])->allowFailures()->then(fn () => record('then'))->dispatch();"""
    )

    config = app.skeleton / "config/jobqueue.php"
    config.write_text(re.sub(r"'replaces' => .*", "'replaces' => [],", config.read_text()))
    app.artisan("config:clear")
    run_remaining_jobs(app, page)
    assert app.query("SELECT connection FROM failed_jobs") == [connection] * 4
    stored = app.query("SELECT payload FROM failed_jobs UNION SELECT options FROM job_batches")
    assert "JobQueue" not in str(stored)

    remove_package(app)
    app.open_gate()
    before = app.notes()
    app.artisan("queue:retry", "all")
    removed, left = remove_store(app, connection)
    assert removed and left and "jobqueue" not in str(left)
    app.artisan("queue:work", "--stop-when-empty", "--sleep=0")
    done = [note for note in before if not note.startswith("fails")] + app.notes()[len(before) :]
    expected = "after-backlog after-waiting backlog delayed fails-before fails-in-backlog "
    expected += "fails-in-batch fails-in-pool then waiting"
    assert sorted(note.split()[0] for note in done) == expected.split()
    assert app.failed_jobs() == []


@pytest.mark.parametrize("history_size, is_kept", [(32, True), (0, False)])
def test_the_history_size_decides_whether_arguments_stay(app, history_size, is_kept):  # noqa: F811
    app.artisan("jobqueue:install")
    app.configure({"jobqueue.history_size": history_size})
    app.php("dispatch(job('a', customer: 'Ada Lovelace'));")
    app.work()
    search = app.start("jobqueue", "jobs", "--state=any", "--arg=customer=Ada Lovelace")
    assert search.status() == (0 if is_kept else 1)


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


def test_install_mentions_horizon_only_if_it_is_used(app):  # noqa: F811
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
