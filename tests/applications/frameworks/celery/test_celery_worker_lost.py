# SPDX-License-Identifier: MIT
# ruff: noqa: F811
"""Celery's retry of a task whose process has died (rule C16).

The tests with `either` also run under Celery's own worker.
"""
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import celery
import pytest
from jobqueue.celery import Celery

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import Project, project, without_default_store  # noqa: E402, F401
from test_celery_crashes import STORES, fresh_store, kill_host  # noqa: E402
from test_celery_deployment import redis_url, running, wait_until  # noqa: E402, F401
from test_celery_settings import WORKER, call, either, working  # noqa: E402, F401

needs_setting = pytest.mark.skipif(celery.VERSION < (5, 7), reason="needs Celery 5.7")
SETTINGS = {"include": ["lost"], "task_retry_on_worker_lost": True, "worker_lost_wait": 0.1}
LATE = {"task_acks_late": True}
REJECTING = {**LATE, "task_reject_on_worker_lost": True}
with_any_acks = pytest.mark.parametrize("acks", [{}, LATE, REJECTING], ids=["early", "late", "rej"])
RETRIED = ["run0", "on_retry", "run1"]


@pytest.fixture
def store() -> str:
    return "sqlite"


@pytest.fixture
def shop(project: Project, store: str, monkeypatch: Any) -> Iterator[Project]:
    """The project of either.py after the switch."""
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    with contextmanager(fresh_store)(store, project.directory) as dsn:
        if store != "sqlite":
            project.settings["jobqueue_dsn"] = dsn
        project.app = Celery(**project.settings)
        project.queue = project.app.queue
        project.settings |= SETTINGS
        yield project


def send(shop: Project, how: str, times: int, task: str = "lose", **options: Any) -> Any:
    errback = shop.app.signature("errback")
    return shop.app.send_task(task, [how, times], link_error=errback, **options)


def drain(shop: Project, *options: str) -> str:
    """Runs jobqueue's worker until no job is due."""
    shop.settings["jobqueue_worker"] = {"stop_when_empty_for": 1, "lease": 2}
    return shop.run(*WORKER, *options)


def states_of_jobs(shop: Project) -> list[str]:
    jobs = [*shop.queue.jobs(state="waiting"), *shop.queue.jobs(state="dead")]
    return [job.state.value for job in jobs]


@needs_setting
@with_any_acks
@pytest.mark.parametrize("how", ["kill", "exit"])
def test_a_lost_task_is_retried_up_to_max_retries(either: Project, acks: Any, how: str) -> None:
    either.settings |= SETTINGS | acks
    with working(either):
        send(either, how, times=99)
        wait_until(lambda: "WorkerLostError" in either.ledger())
        call(either, "sleep", 0)  # a repetition would precede this task
    assert sorted(either.ledger()) == sorted([*RETRIED, "WorkerLostError"])


@needs_setting
def test_a_chord_waits_for_the_retry(either: Project) -> None:
    either.settings |= SETTINGS
    either.app.conf.result_chord_retry_interval = 0.1
    member = either.app.signature("lose", ["kill", 1])
    with working(either):
        result = celery.chord([member, member.clone()], app=either.app)(
            either.app.signature("join")
        )
        assert result.get(90, interval=0.02) == "done done"


@needs_setting
@pytest.mark.parametrize("store", STORES)
def test_a_retried_attempt_leaves_no_dead_job(shop: Project) -> None:
    shop.settings["retry_limit"] = 4
    result = send(shop, "kill", times=4)
    drain(shop)
    assert (result.state, states_of_jobs(shop)) == ("SUCCESS", [])
    assert [word for word in shop.ledger() if word != "on_retry"] == [f"run{n}" for n in range(5)]


def test_a_retry_by_the_applications_request_leaves_no_dead_job(shop: Project) -> None:
    result = send(shop, "kill", times=1, task="lose_with_request")
    drain(shop)
    assert (result.state, shop.ledger(), states_of_jobs(shop)) == ("SUCCESS", ["run0", "run1"], [])


@needs_setting
def test_only_the_last_attempt_is_a_dead_job(shop: Project) -> None:
    result = send(shop, "kill", times=99)
    drain(shop)
    assert (result.state, states_of_jobs(shop)) == ("FAILURE", ["dead"])


@needs_setting
def test_the_retry_keeps_its_tags_and_hidden_arguments_and_can_be_revoked(shop: Project) -> None:
    shop.settings["retry_delay"] = 3600
    result = send(shop, "kill", 1, argsrepr="hidden", headers={"jobqueue_tags": ["customer:7"]})
    drain(shop)
    [job] = shop.queue.jobs(state="delayed")
    assert (result.state, job.options["tags"], job.arguments) == ("RETRY", ["customer:7"], {})
    assert '"argsrepr": "hidden"' in shop.queue.find(job.id).payload["envelope"]
    result.revoke()
    assert shop.queue.find(job.id).reason == "cancelled"


@needs_setting
@pytest.mark.parametrize(
    "fault", ["outage", "kill before the push", "kill before the deletion", "kill in on_retry"]
)
def test_one_retry_is_stored_despite_a_fault(shop: Project, fault: str) -> None:
    shop.settings |= {"fault": fault, "retry_delay": 3600}
    shop.settings["broker"] += "?read_timeout=0.2"
    result = send(shop, "kill", times=1)
    drain(shop)
    assert (shop.directory / "fault").exists()
    assert (result.state, states_of_jobs(shop)) == ("RETRY", ["delayed"])
    assert shop.ledger() == ["run0", "on_retry"]


@needs_setting
@with_any_acks
def test_a_task_fails_if_its_retry_cannot_be_published(shop: Project, acks: Any) -> None:
    shop.settings |= {"fault": "exception", **acks}
    result = send(shop, "kill", times=1)
    drain(shop)
    assert (result.state, states_of_jobs(shop)) == ("FAILURE", ["dead"])
    assert shop.ledger() == ["run0", "WorkerLostError"]


@needs_setting
def test_a_job_that_an_operator_has_retried_gets_no_second_retry(shop: Project) -> None:
    shop.settings["fault"] = "manual retry"
    result = send(shop, "kill", times=1)
    drain(shop)
    assert (result.state, shop.ledger()) == ("SUCCESS", ["run0", "on_retry", "run0"])


@needs_setting
def test_a_task_fails_if_its_dead_job_was_deleted_before_the_retry(shop: Project) -> None:
    shop.settings["fault"] = "deletion"
    result = send(shop, "kill", times=1)
    drain(shop)
    assert (result.state, shop.ledger()) == ("FAILURE", ["run0", "WorkerLostError"])


def test_the_result_of_an_earlier_message_does_not_stop_a_redelivery(shop: Project) -> None:
    shop.settings |= {**REJECTING, "task_retry_on_worker_lost": False}
    shop.app.backend.mark_as_done("nightly", "yesterday")
    send(shop, "kill", times=1, task_id="nightly")
    drain(shop)
    assert shop.ledger() == ["run0", "run0"]


@needs_setting
def test_a_retry_does_not_repeat_stored_steps(shop: Project) -> None:
    result = send(shop, "kill", times=99, task="lose_with_step")
    drain(shop)
    assert (result.state, states_of_jobs(shop)) == ("FAILURE", ["dead"])
    assert shop.ledger() == ["charged", "run0", "run0", "run0", "WorkerLostError"]


@needs_setting
@pytest.mark.parametrize("pool", ["prefork", "threads", "solo"])
@pytest.mark.parametrize("acks, ledger", [({}, RETRIED), (LATE, ["run0", "run0"])], ids=str)
def test_a_second_worker_continues_the_task_of_a_killed_one(
    shop: Project, pool: str, acks: Any, ledger: list[str]
) -> None:
    shop.settings |= {"jobqueue_worker": {"lease": 2}, **acks}
    result = send(shop, "hang", times=1)
    with running(shop, *WORKER, f"--pool={pool}") as first:
        wait_until(shop.ledger)
        with running(shop, *WORKER, f"--pool={pool}", "--hostname=second@%h"):
            kill_host(first)
            wait_until(result.successful)
    assert (shop.ledger(), states_of_jobs(shop)) == (ledger, [])
