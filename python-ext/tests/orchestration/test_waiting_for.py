# SPDX-License-Identifier: MIT
"""What lists say about a suspended job, and the filter `signal` (rule F7)."""
from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import wait_for
from stores import STORES, fresh_store

from jobqueue import Job, Queue, State, Suspended, Worker

HOUR = 3600


@pytest.fixture(params=STORES)
def store(request: pytest.FixtureRequest, directory: Path) -> Iterator[Queue]:
    for dsn in fresh_store(request.param, directory):
        with Queue(dsn) as queue:
            queue.migrate()
            yield queue


def run(queue: Queue, handler: Any) -> None:
    worker = Worker(queue, processes=0, output="quiet", tries=5, backoff=HOUR)
    worker.handle("flow", handler).run(stop_when_empty=True)


def start(queue: Queue, handler: Any, **options: Any) -> str:
    """Pushes a job, and runs it until it is suspended."""
    id = queue.push("flow", **options)
    run(queue, handler)
    return id


def waiting_for(queue: Queue, id: str) -> dict[str, Any] | None:
    """Also checks that a list and a lookup agree."""
    found = queue.find(id)
    assert found is not None
    (listed,) = [job for job in queue.jobs() if job.id == id]
    assert listed.waiting_for == found.waiting_for
    return found.waiting_for


def kind_and_name(queue: Queue, id: str) -> tuple[str, str | None] | None:
    wait = waiting_for(queue, id)
    return wait and (wait["kind"], wait["name"])


def awaiting(queue: Queue, signal: str, **filter: Any) -> set[str]:
    return {job.id for job in queue.jobs(signal=signal, **filter)}


def fail() -> None:
    raise OSError("down")


# ---- waiting_for -----------------------------------------------------------------------------


def test_each_kind_of_wait_is_named(store: Queue) -> None:
    child = ("child", None, {"queue": "children"})
    signal = start(store, lambda job, _: job.wait_for("approved"))
    several = start(store, lambda job, _: job.wait_for_any(["approved", "declined"]))
    sleep = start(store, lambda job, _: job.sleep("cool-off", HOUR))
    call = start(store, lambda job, _: job.call_all("render", [child]))

    assert kind_and_name(store, signal) == ("signal", "approved")
    assert kind_and_name(store, several) == ("signal", "approved, declined")
    assert kind_and_name(store, sleep) == ("sleep", "cool-off")
    flow_id = store.steps(call)[0].flow_id
    expected = {"kind": "call", "name": None, "due_at": None, "flow_id": flow_id}
    assert waiting_for(store, call) == expected
    assert awaiting(store, "*") == {signal, several}


@pytest.mark.parametrize("timeout", [None, HOUR])
def test_only_a_wait_with_a_timeout_has_a_due_time(store: Queue, timeout: int | None) -> None:
    start(store, lambda job, _: job.wait_for("approved", timeout=timeout))
    (job,) = store.jobs()
    assert job.waiting_for and job.waiting_for["due_at"] == (timeout and job.available_at)


def test_delays_and_backoffs_are_not_waits(store: Queue) -> None:
    def fail_after_sleep(job: Job, _: None) -> None:
        job.sleep("short", 0)
        job.step("charge", fail)

    ids = [store.push("flow", delay=HOUR), start(store, fail_after_sleep)]
    ids.append(start(store, lambda *_: fail()))
    assert len(store.jobs(state="delayed")) == 3
    assert [waiting_for(store, id) for id in ids] == [None] * 3


@pytest.mark.parametrize("names", [["approved"], ["approved", "declined"]])
def test_wait_ends_with_its_signal(store: Queue, names: list[str]) -> None:
    id = start(store, lambda job, _: job.wait_for_any(names))
    store.signal(id, "approved")
    assert (waiting_for(store, id), awaiting(store, "*")) == (None, set())


def test_wait_ends_with_its_timeout_and_stays_ended_in_a_backoff(store: Queue) -> None:
    id = store.push("flow")
    job = store.reserve()
    assert job is not None
    with pytest.raises(Suspended):
        job.wait_for("approved", timeout=1)
    job.release()
    wait_for(lambda: store.jobs(state="ready"), "the timeout")
    assert (waiting_for(store, id), awaiting(store, "*")) == (None, set())

    run(store, lambda *_: fail())  # before it reaches the wait again
    assert len(store.jobs(state="delayed")) == 1
    assert (waiting_for(store, id), awaiting(store, "*")) == (None, set())


def test_cancelled_job_waits_for_nothing(store: Queue) -> None:
    id = start(store, lambda job, _: job.wait_for("approved"))
    store.cancel(id)
    (job,) = store.jobs(reason="cancelled")
    assert (job.waiting_for, awaiting(store, "*", reason="any")) == (None, set())


@pytest.mark.parametrize("wait", ["sleep", "wait_for"])
def test_backoff_of_an_undo_is_not_the_interrupted_wait(store: Queue, wait: str) -> None:
    def saga(job: Job, _: None) -> None:
        job.step("charge", lambda: 1, undo=fail)
        job.sleep("later", HOUR) if wait == "sleep" else job.wait_for("approved")

    id = start(store, saga)
    assert waiting_for(store, id)
    store.cancel(id)
    run(store, saga)
    assert [job.state for job in store.jobs()] == [State.DELAYED]
    assert (waiting_for(store, id), awaiting(store, "*")) == (None, set())


@pytest.mark.parametrize("names", [["approved"], ["approved", "declined"]])
def test_job_that_was_undone_and_retried_waits_again(store: Queue, names: list[str]) -> None:
    def saga(job: Job, _: None) -> None:
        job.step("charge", lambda: 1, undo=lambda: None)
        job.wait_for_any(names)

    id = start(store, saga)
    store.cancel(id)
    run(store, saga)
    assert store.retry(id) == 1
    run(store, saga)
    assert awaiting(store, "approved") == {id}


def test_wait_that_was_removed_from_the_handler_is_not_named(store: Queue) -> None:
    id = start(store, lambda job, _: job.wait_for_any(["approved", "declined"]))
    store.signal(id, "other")
    run(store, lambda job, _: job.step("charge", fail))
    assert (waiting_for(store, id), awaiting(store, "*")) == (None, set())


@pytest.mark.parametrize("names", [["approved"], ["approved", "declined"]])
@pytest.mark.parametrize("fails", [False, True])
def test_wait_beside_another_branch_is_named(store: Queue, names: list[str], fails: bool) -> None:
    async def handler(job: Job, _: None) -> None:
        async def work() -> None:
            while not any(step.kind == "wait" for step in store.steps(job.id)):
                await asyncio.sleep(0.01)
            if fails:
                fail()

        await asyncio.gather(
            job.astep("work", work), job.await_for_any(names), return_exceptions=True
        )

    id = start(store, handler)
    assert kind_and_name(store, id) == ("signal", ", ".join(names))
    assert awaiting(store, "approved") == {id}


# ---- the filter ------------------------------------------------------------------------------


def test_signal_matches_whole_names(store: Queue) -> None:
    longest = "é" * 64
    waits = [["approved"], ["disapproved"], ["approved, late"], [longest]]
    waits += [["declined", "approved", longest], ["disapproved", "approved twice"]]
    ids = [start(store, lambda job, _, names=names: job.wait_for_any(names)) for names in waits]

    assert awaiting(store, "approved") == {ids[0], ids[4]}
    assert awaiting(store, "declined") == {ids[4]}
    assert awaiting(store, "approved, late") == {ids[2]}
    assert awaiting(store, longest) == {ids[3], ids[4]}
    assert awaiting(store, "Approved") == awaiting(store, "é") == set()


def test_signal_combines_with_other_conditions_and_pages(store: Queue) -> None:
    ids = []
    for number in range(6):
        store.push("flow", delay=60)
        ids.append(store.push("flow", tags=[f"team:{number % 2}"], group=f"shop:{number}"))
    run(store, lambda job, _: job.wait_for_any(["approved", "declined"]))

    assert awaiting(store, "declined", tag="team:0", state="waiting") == set(ids[::2])
    assert awaiting(store, "declined", state="ready") == set()
    first = store.jobs(signal="declined", limit=4)
    rest = store.jobs(signal="declined", after=first[-1].cursor)
    assert sorted(job.id for job in first + rest) == sorted(ids)


@pytest.mark.parametrize("name", ["", "a\n", "x" * 129])
def test_invalid_signal_is_an_error(queue: Queue, name: str) -> None:
    with pytest.raises(ValueError, match="signal must be"):
        queue.jobs(signal=name)


@pytest.mark.parametrize("action", ["cancel", "retry", "delete", "move"])
def test_actions_refuse_the_filter(queue: Queue, action: str) -> None:
    target = {"to": "other"} if action == "move" else {}
    with pytest.raises(TypeError, match="signal only lists jobs"):
        getattr(queue, action)(state="delayed", signal="approved", **target)
