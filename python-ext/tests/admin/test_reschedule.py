# SPDX-License-Identifier: MIT
"""Giving waiting jobs another priority or time (rule F14)."""
from __future__ import annotations

import asyncio
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest
from stores import STORES, fresh_store

from jobqueue import ActionIncomplete, Job, JobInfo, Queue, Worker

HOUR = 3600


@pytest.fixture(params=STORES)
def queue(request: pytest.FixtureRequest, directory: Path) -> Iterator[Queue]:
    for dsn in fresh_store(request.param, directory):
        with Queue(dsn) as queue:
            queue.migrate()
            yield queue


class Application:
    """A worker whose job "call" has the child jobs in its payload, and that notes what it starts."""

    def __init__(self, queue: Queue) -> None:
        self.started: list[str] = []
        self.worker = Worker(queue, processes=0, output="quiet", backoff=HOUR)
        self.worker.handle("note", lambda job, text: self.started.append(text))
        self.worker.handle("fail", lambda job, _: 1 / 0)
        self.worker.handle("sleep", lambda job, _: job.sleep("nap", HOUR))
        self.worker.handle("approve", lambda job, _: self.started.append(job.wait_for("approved")))
        self.worker.handle(
            "call", lambda job, children: job.call_all("children", [tuple(c) for c in children])
        )

    def drain(self, queue: str = "default") -> list[str]:
        while self.worker.run_next(queue):
            pass
        return self.started


@pytest.fixture
def app(queue: Queue) -> Application:
    return Application(queue)


def find(queue: Queue, id: str) -> JobInfo:
    job = queue.find(id)
    assert job
    return job


def reserve(queue: Queue) -> Job:
    job = queue.reserve("default")
    assert job
    return job


def expect_refusal(queue: Queue, id: str, reason: str, message: str, **change: Any) -> None:
    def read() -> Any:
        job = queue.find(id)
        return job and (job.state, job.priority, job.available_at)

    before = read()
    with pytest.raises(ActionIncomplete, match=message) as raised:
        queue.reschedule(id, **change)
    assert raised.value.reasons == {id: reason}
    assert read() == before


def priorities(queue: Queue, name: str) -> list[int]:
    return sorted(job.priority for job in queue.jobs(state="waiting", name=name, limit=1000))


# ---- priorities and times ------------------------------------------------------------------------


@pytest.mark.smoke
@pytest.mark.parametrize("options", [{}, {"group": "shop"}], ids=["plain", "grouped"])
def test_a_priority_passes_the_backlog(queue: Queue, app: Application, options: Any) -> None:
    ids = [queue.push("note", text, **options) for text in "abc"]
    assert queue.reschedule(ids[2], priority=9) == 1
    assert app.drain() == ["c", "a", "b"]


@pytest.mark.parametrize("limit", [{}, {"name": "note"}], ids=["queue", "name"])
def test_a_priority_passes_a_backlog_behind_a_limit(
    queue: Queue, app: Application, limit: Any
) -> None:
    queue.limit("default", concurrency=1, **limit)
    ids = [queue.push("note", text) for text in "abcd"]
    running = reserve(queue)
    assert queue.reserve("default") is None
    queue.reschedule(ids[3], priority=1)
    running.done()
    assert app.drain() == ["d", "b", "c"]


def test_a_priority_alone_keeps_the_due_time(queue: Queue) -> None:
    before = find(queue, queue.push("note", delay=HOUR))
    queue.reschedule(before.id, priority=4)
    after = find(queue, before.id)
    assert (after.priority, after.available_at) == (4, before.available_at)


def test_a_job_is_postponed_and_brought_forward(queue: Queue, app: Application) -> None:
    id = queue.push("note", "a", priority=3)
    tomorrow = datetime.now(timezone.utc).replace(microsecond=0) + timedelta(days=1)
    for time in tomorrow, tomorrow.timestamp():
        queue.reschedule(id, delay=timedelta(hours=1))
        queue.reschedule(id, at=time)
        assert (find(queue, id).available_at, find(queue, id).priority) == (tomorrow, 3)
    assert app.drain() == []
    assert asyncio.run(queue.areschedule(id, at=0)) == 1
    assert app.drain() == ["a"]


def test_a_repetition_does_not_move_a_job_back(queue: Queue, app: Application) -> None:
    first = queue.push("note", "a", priority=9)
    queue.push("note", "b", priority=9)
    assert queue.reschedule(first, priority=9, delay=0) == 1
    assert app.drain() == ["a", "b"]


def test_a_postponed_job_lets_its_ordered_group_continue(queue: Queue, app: Application) -> None:
    """The group waits for its first job, which a pause holds back."""
    queue.limit("default", "shop", ordered=True)
    queue.pause("default", name="fail")
    first = queue.push("fail", group="shop")
    queue.push("note", "second", group="shop")
    assert app.drain() == []
    queue.reschedule(first, delay=HOUR)
    assert app.drain() == ["second"]


def test_a_retrying_job_keeps_its_attempts(queue: Queue, app: Application) -> None:
    id = queue.push("fail", tries=2, expires=HOUR)
    app.drain()
    queue.reschedule(id, delay=2 * HOUR)  # `expires` limits only the first start
    queue.reschedule(id, delay=0)
    app.drain()
    assert find(queue, id).state == "dead"


def test_a_member_keeps_its_place_in_its_flow(queue: Queue, app: Application) -> None:
    queue.chain([("note", "first", {"delay": HOUR}), ("note", "second")])
    [first] = queue.jobs(state="delayed")
    queue.reschedule(first.id, delay=0)
    assert app.drain() == ["first", "second"]


# ---- steps and child jobs ------------------------------------------------------------------------


def test_a_suspended_job_still_gets_its_signal(queue: Queue, app: Application) -> None:
    id = queue.push("approve")
    app.drain()
    queue.reschedule(id, priority=9)
    assert app.drain() == []
    queue.push("note", "backlog")
    queue.signal(id, "approved", "yes")
    assert app.drain() == ["yes", "backlog"]


def test_the_priority_reaches_child_jobs_at_any_depth(queue: Queue, app: Application) -> None:
    slow = {"queue": "slow"}
    queue.push("note", "backlog", **slow)
    parent = queue.push("call", [("note", "child", slow), ("call", [("note", "grandchild", slow)])])
    app.drain()
    assert queue.reschedule(parent, priority=7) == 1
    assert priorities(queue, "call") == [7, 7]
    assert app.drain("slow") == ["child", "grandchild", "backlog"]


def test_the_priority_reaches_more_child_jobs_than_fit_into_a_call_to_the_store(
    queue: Queue, app: Application
) -> None:
    parent = queue.push("call", [("note", "child", {"delay": HOUR})] * 900)
    app.drain()
    queue.reschedule(parent, priority=2)
    assert priorities(queue, "note") == [2] * 900


def test_a_child_job_that_refuses_is_passed_over(queue: Queue, app: Application) -> None:
    queue.limit("default", "shop", ordered=True)
    children = [("fail", None, {"group": "shop", "tries": 2}), ("note", "a", {"delay": HOUR})]
    parent = queue.push("call", children)
    app.drain()
    assert queue.reschedule(parent, priority=5) == 1
    assert (priorities(queue, "fail"), priorities(queue, "note")) == ([0], [5])


# ---- refusals ------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", ["sleep", "approve", "call"])
def test_a_suspended_job_refuses_a_time(queue: Queue, app: Application, name: str) -> None:
    id = queue.push(name, [("note", "a", {"delay": HOUR})])
    app.drain()
    expect_refusal(queue, id, "refused", "change only its priority", priority=9, delay=0)
    assert 9 not in priorities(queue, "note")


def test_running_and_finished_jobs_refuse(queue: Queue) -> None:
    id = queue.push("note")
    job = reserve(queue)
    expect_refusal(queue, id, "wrong_state", "it is running", priority=1)
    job.fail("no")
    expect_refusal(queue, id, "wrong_state", "it is dead", delay=0)


def test_a_job_that_holds_an_ordered_slot_refuses(queue: Queue, app: Application) -> None:
    queue.limit("default", "shop", ordered=True)
    id = queue.push("fail", group="shop", tries=2)
    app.drain()
    expect_refusal(queue, id, "refused", "would reorder the group", priority=1)


def test_a_job_that_holds_an_ordered_slot_accepts_what_it_already_has(
    queue: Queue, app: Application
) -> None:
    queue.limit("default", "shop", ordered=True)
    id = queue.push("fail", group="shop", tries=2, priority=3)
    app.drain()
    assert queue.reschedule(id, priority=3) == 1


def test_a_successor_refuses(queue: Queue) -> None:
    queue.push("note", unique="key")
    owner = reserve(queue)
    successor = queue.push("note", unique="key", on_duplicate="replace")
    expect_refusal(queue, successor, "duplicate", "same unique key", delay=0)
    owner.done()


def test_a_flow_and_a_member_in_no_queue_refuse(queue: Queue) -> None:
    flow = str(queue.chain([("note", "first"), ("note", "second")]))
    later = queue.flow_members(flow)[1]["job_id"]
    assert later
    expect_refusal(queue, later, "not_found", "in no queue yet", priority=1)
    with pytest.raises(ActionIncomplete, match="give the ids of its jobs"):
        queue.reschedule(flow, priority=1)


@pytest.mark.parametrize("option", ["expires", "retry_until"])
def test_a_time_past_a_deadline_is_refused(queue: Queue, option: str) -> None:
    deadline: Any = {option: HOUR}
    id = queue.push("note", **deadline)
    expect_refusal(queue, id, "refused", f"past its option {option}", priority=1, delay=HOUR)
    assert queue.reschedule(id, delay=HOUR / 2) == 1


def test_the_other_jobs_change_if_one_is_skipped(queue: Queue) -> None:
    id = queue.push("note")
    with pytest.raises(ActionIncomplete) as raised:
        queue.reschedule(["typo", id], priority=2)
    assert (raised.value.affected, find(queue, id).priority) == (1, 2)


@pytest.mark.parametrize(
    "change, error, message",
    [
        ({}, ValueError, "needs priority, delay or at"),
        ({"priority": 10}, ValueError, "from 0 to 9, got 10"),
        ({"priority": -1}, ValueError, "from 0 to 9, got -1"),
        ({"priority": 1.5}, TypeError, "priority"),
        ({"delay": -1}, ValueError, "0 or more"),
        ({"delay": 1e9}, ValueError, "0 to 315619200 seconds, got 1000000000"),
        ({"delay": 1, "at": 1}, ValueError, "not both"),
        ({"at": 9e11}, ValueError, "within ten years"),
        ({"at": 1.8e12}, ValueError, "got 1800000000000"),
        ({"at": timedelta(hours=1)}, TypeError, "a datetime or a Unix time"),
        ({"at": datetime(2030, 1, 1)}, ValueError, "naive"),
    ],
)
def test_invalid_values(change: Any, error: type[Exception], message: str) -> None:
    queue = Queue("memory:")
    before = find(queue, queue.push("note"))
    with pytest.raises(error, match=message):
        queue.reschedule(before.id, **change)
    assert queue.find(before.id) == before
