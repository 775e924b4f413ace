# SPDX-License-Identifier: MIT
"""`celery worker` has one log, the application's (rule G11).

The tests with the fixture `either` also run under Celery's own worker.
"""
import json
import signal
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import project, without_default_store  # noqa: E402, F401
from test_celery_deployment import HOST, WORKER, redis_url, running, wait_until  # noqa: E402, F401
from test_celery_settings import call, either, working  # noqa: E402, F401

LOGGED = "celery", "-Alogged", "worker", "--concurrency=1"
OWN = "celery.worker.jobqueue"
each_pool = pytest.mark.parametrize("pool", ["-Pprefork", "-Psolo", "-Pthreads"])


@pytest.fixture(autouse=True)
def defaults(project, monkeypatch):
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    (project.directory / "log").touch()


def records(project, text):
    """Returns the logger and the level of each record that contains the text."""
    lines = (project.directory / "log").read_text().split("\n")[:-1]
    return [(name, level) for name, level, message in map(json.loads, lines) if text in message]


def drain(project, *command, code=0, **options):
    project.settings["jobqueue_worker"] = {"stop_when_empty": True, **options}
    return project.run(*command, code=code)


def test_a_task_gets_celerys_lines_and_no_others(either):
    with working(either, "--include=logged", "--loglevel=INFO"):
        task = either.app.send_task("charge")
        wait_until(lambda: records(either, "raised unexpected"))
    assert sorted(records(either, task.id)) == [
        ("celery.app.trace", "ERROR"),
        ("celery.app.trace", "INFO"),
        ("celery.worker.strategy", "INFO"),
        ("celery.worker.strategy", "INFO"),
    ]


def test_what_the_main_process_prints_is_logged(either):
    either.settings["greeting"] = "hello"
    with working(either, "--logfile=log"):
        call(either, "sleep", 0)
    assert "WARNING/MainProcess] hello" in (either.directory / "log").read_text()


@each_pool
def test_the_worker_answers_a_ping_once_it_has_logged_ready(project, pool):
    with running(project, *LOGGED, pool, "--loglevel=INFO"):
        wait_until(lambda: records(project, " ready."))
        assert project.app.control.ping()
    assert records(project, f"celery@{HOST} ready.") == [("celery.apps.worker", "INFO")]


@each_pool
def test_nothing_bypasses_the_applications_logging(project, pool):
    success = project.app.send_task("sleep", [0])
    project.app.send_task("charge")
    project.app.send_task("unknown")
    project.queue.push("native", {}, queue="celery")
    assert drain(project, *LOGGED, pool) == ""
    assert success.successful() and not records(project, success.id)
    assert records(project, "watching celery") == [(OWN, "WARNING")]
    assert records(project, 'no handler for "unknown"') == [(OWN, "ERROR")]
    tracebacks = sorted(records(project, "Traceback"))
    assert tracebacks == [("celery.app.trace", "ERROR"), (f"{OWN}.attempts", "ERROR")]


def test_the_logfile_gets_the_workers_errors_at_its_level(project):
    project.app.send_task("unknown")
    drain(project, *WORKER, "--logfile=log", "--loglevel=ERROR")
    [line] = (project.directory / "log").read_text().splitlines()
    assert 'ERROR/MainProcess] this worker has no handler for "unknown"' in line


@pytest.mark.parametrize("pool", ["-Pprefork", "-Psolo"])
def test_a_task_that_a_stop_interrupts_is_named(project, pool):
    task = project.app.send_task("hang")
    with running(project, *LOGGED, pool) as worker:
        wait_until((project.directory / "started").exists)
        worker.send_signal(signal.SIGQUIT)
        worker.wait(90)
    assert records(project, f"hang {task.id}; the job is dead") == [(OWN, "WARNING")]


def test_the_error_of_a_bootstep_is_logged(project):
    project.settings["has_broken_step"] = True
    assert drain(project, *LOGGED, code=1) == ""
    assert records(project, "declined: [card]") == [(OWN, "CRITICAL")]


def test_the_first_line_follows_the_fork(project):
    """Many handlers connect or start a thread for their first record."""
    task = project.app.send_task("has_inherited_used_log")
    drain(project, *LOGGED)
    assert task.get(90) is False


def test_an_explicit_output_keeps_jobqueues_log(project):
    project.app.send_task("note", ["ran"])
    assert "Processed: note" in drain(project, *WORKER, output="jobs")


def test_jobqueues_command_keeps_its_log(project):
    project.app.send_task("note", ["ran"])
    assert "Processed: note" in project.work()


def test_a_replaced_child_delivers_the_records_in_a_multiprocessing_queue(project):
    """Rule K5."""
    for _ in range(5):
        project.app.send_task("write_records", [500])
    drain(project, *WORKER, "--include=queued_log", "--max-tasks-per-child=1")
    assert len(project.ledger()) == 1 + 5 * 500
