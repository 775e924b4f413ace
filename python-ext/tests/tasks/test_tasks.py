# SPDX-License-Identifier: MIT
"""Handles, results, names and the options of @task that depend on arguments or exceptions."""
from __future__ import annotations

import asyncio
import json
import pickle
import subprocess
import sys
from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

from jobqueue import Job, JobDead, PayloadError, Queue, RetryAfter, WaitTimeout, Worker, task


@pytest.fixture
def queue() -> Queue:
    return Queue("memory:")


@task(track=True)
def double(price: Decimal) -> Decimal:
    return price * 2


@task(track=True)
async def days(text):  # type: ignore[no-untyped-def]
    return {"days": [date.fromisoformat(text)]}


alias = double


def drain(queue: Queue, *tasks: Any) -> None:
    worker = Worker(queue, tasks=tasks, processes=0, tries=1)
    while worker.run_next():
        pass


def test_handle_returns_the_declared_type(queue: Queue) -> None:
    handle, untyped = double.push(queue, Decimal("1.10")), days.push(queue, "2020-01-02")
    failing = asyncio.run(days.apush(queue, "never"))
    with pytest.raises(WaitTimeout):
        handle.wait(0)
    drain(queue, sys.modules[__name__])
    assert handle.wait() == asyncio.run(handle.await_()) == Decimal("2.20")
    assert double.get_handle(handle.id, queue).wait() == Decimal("2.20")
    assert untyped.wait() == {"days": [date(2020, 1, 2)]}
    with pytest.raises(JobDead, match="never"):
        failing.wait()


def test_handle_can_be_used_as_an_id(queue: Queue) -> None:
    handle = double.push(queue, Decimal(1))
    assert type(handle.id) is str and handle.info() == queue.find(handle) is not None
    assert json.loads(json.dumps(handle)) == pickle.loads(pickle.dumps(handle)) == handle.id
    assert handle.cancel()
    assert not handle.cancel()  # it has ended


def test_waiting_for_a_result_that_is_not_kept_fails_at_once(queue: Queue) -> None:
    handle = double.using(track=False).push(queue, Decimal(1))
    for wait in handle.wait, lambda: asyncio.run(handle.await_()):
        with pytest.raises(ValueError, match="track=True"):
            wait()


def test_result_of_another_type_is_reported_only_if_it_is_kept(
    queue: Queue, caplog: pytest.LogCaptureFixture
) -> None:
    @task
    def wrong() -> list[int]:
        return ["1"]  # type: ignore[list-item]

    wrong.push(queue)
    drain(queue, wrong)
    assert not caplog.text
    handle = wrong.using(track=True).push(queue)
    drain(queue, wrong)
    with pytest.raises(PayloadError, match=r"result\.0: .* expects int, got str"):
        handle.wait()


def test_flow_member_reads_a_typed_result(queue: Queue) -> None:
    seen = []

    @task
    def charge(job: Job) -> None:
        seen.append(double.result_of(job))

    queue.chain([double.message(Decimal("1.10")), charge])
    drain(queue, double, charge)
    assert seen == [Decimal("2.20")]


def test_default_name_is_the_same_in_a_script_and_its_worker(tmp_path: Path) -> None:
    (tmp_path / "jobs.py").write_text(
        "import jobqueue\n@jobqueue.task\ndef f(): ...\nprint(f.name)"
    )
    for arguments in ["jobs.py"], ["-m", "jobs"], ["-c", "import jobs"]:
        assert subprocess.check_output([sys.executable, *arguments], cwd=tmp_path) == b"jobs.f\n"
    with pytest.raises(TypeError, match="requires a name"):
        task(lambda: None)


@pytest.mark.parametrize(
    ("error", "state"),
    [
        (ConnectionError(), "delayed"),
        (RetryAfter(60), "delayed"),
        (KeyError(), "dead"),
        (PermissionError(), "dead"),
    ],
)
def test_retry_on_retries_only_the_listed_exceptions(
    queue: Queue, error: Exception, state: str
) -> None:
    """Rule E2."""

    @task(retry_on=(OSError,), dont_retry=PermissionError, tries=2)
    def fail() -> None:
        raise error

    handle = fail.push(queue)
    drain(queue, fail)
    assert (info := handle.info()) and info.state == state


def test_debounce_replaces_only_a_job_with_the_same_arguments(queue: Queue) -> None:
    @task(debounce=5, tags=["search", "{kind}:{id}"])
    def index(id: int, fields: dict[str, int], kind: str = "page") -> None:
        ...

    first = index.push(queue, 1, {"a": 1, "b": 2})
    assert index.push(queue, fields={"b": 2, "a": 1}, id=1) == first != index.push(queue, 2, {})
    assert queue.stats("default").delayed == 2
    assert index.message(1, {})[2]["tags"] == ["search", "page:1"]  # type: ignore[misc]
    assert index.using(at=datetime.now(UTC)).push(queue, 3, {})


def test_a_default_that_cannot_be_stored_is_left_out_of_the_key(queue: Queue) -> None:
    """Rule A13."""
    unset = object()
    sync = task("sync", unique=True)(lambda shop, since=unset: None)
    assert sync.push(queue, 1) == sync.push(queue, 1) != sync.push(queue, 1, None)


def test_an_omitted_keyword_gives_no_tag_and_differs_from_none(queue: Queue) -> None:
    """Rule A13."""
    sync = task("sync", unique=True, tags=["user:{user}"])(lambda **kwargs: None)
    assert sync.push(queue) != sync.push(queue, user=None)
    assert [job.options.get("tags") for job in queue.jobs()] == [None, None]


def test_a_parameter_that_takes_maps_and_lists_tells_empty_ones_apart(queue: Queue) -> None:
    """Rule A13."""

    @task(unique=True)
    def save(value: dict[str, int] | list[int]) -> None:
        ...

    assert save.push(queue, {}) != save.push(queue, [])


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"max_retries": 3}, "from Celery.*tries"),
        ({"autoretry_for": (OSError,)}, "from Celery.*retry_on"),
        ({"bind": True}, "from Celery.*Job"),
        ({"debounce": -1}, "debounce"),
        ({"debounce": 1, "delay": 1}, "cannot be combined with delay"),
        ({"tags": ["{shp}"]}, 'no parameter "shp"; its parameters are shop'),
    ],
)
def test_invalid_option_names_the_remedy(options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        task("a", **options)(lambda shop: None)


def test_celery_names_get_a_hint_everywhere(queue: Queue) -> None:
    wrong: Any = double
    for call, hint in (
        (lambda: wrong.using(countdown=5), "use delay"),
        (lambda: queue.push("a", **{"eta": 5}), "use at"),
        (lambda: Worker(queue, **{"concurrency": 4}), "processes"),
        (lambda: wrong.apply_async(), r"using\(delay"),
        (lambda: wrong.push(queue, Decimal(1)).get(), r"wait\(\)"),
    ):
        with pytest.raises((ValueError, AttributeError), match=hint):
            call()


def test_worker_notes_a_task_whose_queue_it_does_not_serve(
    queue: Queue, capfd: pytest.CaptureFixture[str]
) -> None:
    """Rule G4."""
    Worker(queue, tasks=[task("send", queue="mail")(lambda: None)]).run(stop_when_empty=True)
    assert '"send" goes to the queue "mail"' in capfd.readouterr().err
