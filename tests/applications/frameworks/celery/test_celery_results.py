# SPDX-License-Identifier: MIT
"""What a task's end leaves in the store and in the result backend (rule D11)."""
import sys
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
import redis
from celery import chord
from celery.exceptions import NotRegistered
from jobqueue.celery import Celery

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import Project, without_default_store  # noqa: E402, F401
from test_celery_deployment import redis_process, redis_url, running, wait_until  # noqa: E402, F401
from test_celery_settings import call, either, working  # noqa: E402, F401

WORKER = "celery", "-Aoutcomes", "worker", "--concurrency=2", "--logfile=log"


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    return Project(tmp_path)


def local_redis_url(project):
    return f"redis+socket://{project.directory}/s"


@contextmanager
def local_redis(project):
    """Runs a server at local_redis_url(), which keeps its data for the next one."""
    path = project.directory / "s"

    def answers():
        with suppress(redis.ConnectionError):
            return client.ping()

    with redis_process(project, f"port 0\nunixsocket {path}\nappendonly yes\nappendfsync always"):
        client = redis.from_url(f"unix://{path}")
        wait_until(answers)
        yield client


def read_log(project):
    return (project.directory / "log").read_text()


@pytest.mark.parametrize(
    "task, expires, state, signal, dead",
    [
        ("fail", 0.001, "REVOKED", "revoked", 0),
        ("fail_as_expected", None, "FAILURE", "KeyError", 0),
        ("fail", None, "FAILURE", "ValueError", 1),
    ],
)
def test_only_an_unexpected_end_leaves_a_dead_job(project, task, expires, state, signal, dead):
    project.settings["jobqueue_worker"] = {"stop_when_empty": True}
    result = project.app.send_task(task, expires=expires)
    project.run(*WORKER)
    assert (result.state, project.ledger()) == (state, [signal])
    assert len(project.queue.jobs(state="dead", reason="any")) == dead
    assert not any(minute["handed_over"] for minute in project.queue.stats("celery").per_minute)


def end_chord_member(project, **options):
    """Lets a chord's only member end while Redis is down. Returns its id and the callback's."""
    with local_redis(project), Celery(**project.settings) as app:
        member = app.signature("wait_for_gate", task_id="member", **options)
        chord([member], app.signature("total", task_id="callback"), app=app).delay()
        app.backend.result_consumer.stop()
        wait_until(project.ledger)
    (project.directory / "gate").touch()
    return "member", "callback"


def wait_for_state(project, id):
    backend = Celery(**project.settings).backend
    wait_until(lambda: backend.get_state(id) != "PENDING")
    return backend.get_state(id)


@pytest.mark.parametrize(
    "pool, ignore_result", [("prefork", False), ("prefork", True), ("threads", False)]
)
def test_a_result_waits_for_a_restart_of_the_backend(project, pool, ignore_result):
    project.settings["backend"] = local_redis_url(project)
    with running(project, *WORKER, f"--pool={pool}"):
        _, callback = end_chord_member(project, ignore_result=ignore_result)
        wait_until(lambda: "ConnectionError" in read_log(project))
        with local_redis(project):
            assert wait_for_state(project, callback) == "SUCCESS"
    assert project.ledger() == ["started"]
    assert not project.queue.jobs(state="dead")


@pytest.mark.parametrize("acks_late", [False, True])
def test_a_result_that_waits_too_long_is_reported_as_a_failure(project, acks_late):
    url = local_redis_url(project)
    project.settings |= {"broker": url, "backend": url, "result_backend_max_retries": 1}
    project.settings |= {"task_acks_late": acks_late, "task_reject_on_worker_lost": True}
    with running(project, *WORKER) as worker:
        ids = end_chord_member(project)
        wait_until(lambda: "cannot store the result" in read_log(project))
        with local_redis(project):
            assert [wait_for_state(project, id) for id in ids] == ["FAILURE", "FAILURE"]
            worker.terminate()
            worker.wait(90)
    assert project.ledger() == ["started", "BackendStoreError"]


def test_the_report_of_a_time_limit_waits_for_the_backend(project):
    project.settings["backend"] = local_redis_url(project)
    result = project.app.send_task("wait_for_gate", time_limit=0.2)
    with running(project, *WORKER):
        wait_until((project.directory / "log").exists)
        wait_until(lambda: "waiting for the result backend" in read_log(project))
        with local_redis(project):
            assert wait_for_state(project, result.id) == "FAILURE"


# ---- tasks that no worker knows ----------------------------------------------------------------

WITHOUT_WAITING = {"jobqueue_worker": {"unknown_handler_timeout": 0}}
POOLS = "prefork", "threads", "solo"


@pytest.mark.parametrize("pool", POOLS)
def test_an_unknown_task_fails(either: Any, pool: str) -> None:  # noqa: F811
    either.settings |= WITHOUT_WAITING
    with working(either, f"--pool={pool}"):
        error = call(either, "renamed", 1)
    assert (type(error), error.args) == (NotRegistered, ("renamed",))


def test_an_unknown_task_that_cannot_be_decoded_fails(either: Any) -> None:  # noqa: F811
    either.settings |= WITHOUT_WAITING
    with working(either):
        assert isinstance(call(either, "renamed", 1, serializer="pickle"), NotRegistered)


def test_an_unknown_task_calls_no_errback(either: Any) -> None:  # noqa: F811
    either.settings |= WITHOUT_WAITING
    with working(either):
        call(either, "renamed", 1, link_error=either.app.signature("say"))
        call(either, "sleep", 0)
        call(either, "sleep", 0)  # an errback would precede this task
    assert either.ledger() == []


@pytest.mark.parametrize("pool", POOLS)
def test_an_unknown_task_fails_its_chord(project: Any, pool: str) -> None:
    project.settings |= WITHOUT_WAITING | {"backend": local_redis_url(project)}
    with local_redis(project), Celery(**project.settings) as app:
        members = [app.signature("total", [[1]]), app.signature("renamed")]
        chord(members, app.signature("total", task_id="callback"), app=app).delay()
        app.backend.result_consumer.stop()
        with running(project, *WORKER, f"--pool={pool}"):
            assert wait_for_state(project, "callback") == "FAILURE"
        assert "renamed" in str(app.backend.get_result("callback"))


def test_an_unknown_task_does_not_wait_for_busy_threads(project: Any) -> None:
    project.settings |= WITHOUT_WAITING
    project.app.send_task("wait_for_gate")
    with running(project, *WORKER, "--pool=threads"):
        wait_until(project.ledger)
        assert isinstance(call(project, "renamed", 1), NotRegistered)
        (project.directory / "gate").touch()


def test_a_cancelled_task_is_left_to_a_worker_that_knows_it(project: Any) -> None:  # rule F6
    project.settings["jobqueue_worker"] = {"stop_when_empty_for": 1}
    result = project.app.send_task("fail")
    project.queue.cancel(result.id)
    project.run("celery", "-Aeither", "worker", "--concurrency=1")  # lacks the task
    assert result.state == "PENDING"
    del project.settings["jobqueue_worker"]
    project.run_until(lambda: project.ledger() == ["revoked"], *WORKER)
