# SPDX-License-Identifier: MIT
"""Which interrupted Celery tasks run again (rule C16)."""
import os
import signal
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
from jobqueue.celery import Celery

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE), str(HERE.parents[3] / "python-ext/tests")]
from stores import STORES, fresh_store  # noqa: E402
from test_celery_adapter import WORK, Project, without_default_store  # noqa: E402, F401
from test_celery_deployment import WORKER, running, wait_until  # noqa: E402

FAILED, REPEATED = ["started", "WorkerLostError"], ["started", "started"]


@pytest.fixture
def store():
    return "sqlite"


@pytest.fixture
def project(store, tmp_path):
    with contextmanager(fresh_store)(store, tmp_path) as dsn:
        project = Project(tmp_path)
        project.settings |= {"jobqueue_dsn": dsn, "include": ["crashes"]}
        project.app = Celery(**project.settings)
        project.queue = project.app.queue
        yield project


def send(project, task, how):
    return project.app.send_task(task, [how], link_error=project.app.signature("errback"))


def kill_host(worker):
    """Freezes the processes first, so that none can report the death of another."""
    children = Path(f"/proc/{worker.pid}/task/{worker.pid}/children").read_text().split()
    for number in signal.SIGSTOP, signal.SIGKILL:
        for pid in *children, worker.pid:
            os.kill(int(pid), number)


def kill_master(worker):
    worker.kill()


def stop_hard(worker):
    worker.terminate()


def interrupt(project, action):
    options = "--lease=2", "--drain=0.1", "--timeout-grace=0.5", "--prefetch=4"
    with running(project, *WORK, *options) as worker:
        wait_until((project.directory / "ran").exists)
        action(worker)
        worker.wait(90)


@pytest.mark.parametrize(
    "task, how, ledger",
    [
        ("early", "kill", FAILED),
        ("early", "exit", FAILED),
        ("early", "cancel", FAILED),
        ("early", "memory", ["started", "MemoryError"]),
        ("early_reject", "kill", FAILED),
        ("retry_first", "kill", FAILED),
        ("late", "kill", FAILED),
        ("late_reject", "kill", REPEATED),
        ("succeed", "kill", ["started"]),
    ],
)
def test_only_a_rejected_task_survives_its_child(project, task, how, ledger):
    send(project, task, how)
    project.work()
    assert project.ledger() == ledger


def test_a_task_is_delivered_again_at_once_even_after_retries(project):
    project.settings["jobqueue_worker"] = {"stop_when_empty": True}  # ignores delayed jobs
    send(project, "late_retry_twice", "kill")
    project.run(*WORKER)
    assert project.ledger() == REPEATED


@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("action", [kill_host, kill_master, stop_hard])
def test_a_started_task_is_dead_with_its_worker_until_it_is_retried(project, action):
    result = send(project, "early", "hang")
    unstarted = project.app.send_task("read", ["ran"])
    interrupt(project, action)
    with running(project, *WORK):
        unstarted.get(90, interval=0.02)
        assert wait_until(lambda: project.ledger()[1:]) == ["WorkerLostError"]
        assert (project.queue.find(result.id).reason, result.state) == ("crashed", "FAILURE")
        project.queue.retry(result.id)
        wait_until(lambda: project.app.AsyncResult(result.id).successful())


@pytest.mark.parametrize(
    "pool, task, ledger",
    [("prefork", "late", REPEATED), ("threads", "late", REPEATED), ("threads", "early", FAILED)],
)
@pytest.mark.parametrize("action", [kill_host, kill_master, stop_hard])
def test_acks_late_lets_a_task_survive_its_worker(project, action, pool, task, ledger):
    project.settings |= {"worker_pool": pool, "worker_concurrency": 2}
    send(project, task, "hang")
    interrupt(project, action)
    project.run_until(lambda: project.ledger()[1:], *WORK)
    assert project.ledger() == ledger


def test_a_task_that_resists_a_hard_stop_is_dead_with_the_cause(project):
    send(project, "early", "resist")
    interrupt(project, stop_hard)
    assert "stopped and killed" in project.queue.jobs(state="dead")[0].last_error["message"]
