# SPDX-License-Identifier: MIT
"""Tests that cancelled jobs are kept apart from failed ones (rules F4, L3, S12 and V6)."""
from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from stores import STORES, fresh_store

from jobqueue import ActionIncomplete, Job, JobInfo, Queue, QueueFull, Worker


@pytest.fixture(params=STORES)
def queue(request: pytest.FixtureRequest, directory: Path) -> Iterator[Queue]:
    for dsn in fresh_store(request.param, directory):
        with Queue(dsn) as queue:
            queue.migrate()
            yield queue


def reserve(queue: Queue, name: str = "default") -> Job:
    job = queue.reserve(name)
    assert job
    return job


def names(jobs: list[JobInfo]) -> list[str]:
    return sorted(job.name for job in jobs)


def run_parent(queue: Queue) -> None:
    worker = Worker(queue, processes=0, output="quiet")
    children = [(name, None, {"queue": "children"}) for name in ("failed", "cancelled")]
    worker.handle("parent", lambda job, _: job.call_all("call", children))
    worker.run(stop_when_empty=True)


@pytest.fixture
def mixed(queue: Queue) -> Queue:
    queue.push("failed")
    reserve(queue).fail("no")
    queue.cancel(queue.push("cancelled", id="c", delay=600))
    return queue


@pytest.mark.smoke
def test_lists_and_counts_agree(mixed: Queue) -> None:
    stats = mixed.stats("default")
    assert (stats.dead, stats.cancelled) == (1, 1)
    assert (
        names(mixed.jobs(state="dead", limit=1))
        == names(mixed.jobs("default", "dead"))
        == ["failed"]
    )
    assert names(mixed.jobs(state="dead", reason="cancelled")) == ["cancelled"]
    assert names(mixed.jobs(state="dead", reason="any")) == ["cancelled", "failed"]


@pytest.mark.parametrize(
    "selection, retried",
    [
        ({"all": True}, ["failed"]),
        ({"queue": "default"}, ["failed"]),
        ({"name": "cancelled"}, []),
        ({"reason": "cancelled"}, ["cancelled"]),
        ({"ids": "c"}, ["cancelled"]),
    ],
)
def test_a_retry_must_ask_for_them(mixed: Queue, selection: Any, retried: list[str]) -> None:
    mixed.retry(**selection)
    assert names(mixed.jobs("default", "waiting")) == retried


def test_a_retry_keeps_a_due_time_that_is_still_ahead(mixed: Queue) -> None:  # rule F4
    mixed.retry("c")
    [retried] = mixed.jobs("default", "delayed")
    assert retried.available_at == retried.enqueued_at + timedelta(seconds=600)


def test_a_deletion_includes_them(mixed: Queue) -> None:
    assert mixed.delete(all=True) == 2
    assert mixed.stats("default").cancelled == 0


def test_they_do_not_count_towards_the_capacity(mixed: Queue) -> None:
    mixed.set_capacity("default", 2)
    mixed.push("third")
    with pytest.raises(QueueFull):
        mixed.push("fourth")


def test_a_job_that_fails_before_it_notices_the_request_is_cancelled(queue: Queue) -> None:
    flow = queue.batch(["member"])
    job = reserve(queue)
    queue.cancel(job.id)
    job.fail("no")
    assert names(queue.jobs(state="dead", reason="cancelled")) == ["member"]
    info = queue.find_flow(flow)
    assert info and (info.pending, info.failed, info.dead) == (1, 0, 0)


def test_the_retry_of_a_flow_leaves_them_out(queue: Queue) -> None:
    flow = queue.batch(["failed", "cancelled"])
    reserve(queue).fail("no")
    queue.cancel(queue.jobs("default", "ready")[0].id)
    queue.retry(flow)
    assert names(queue.jobs("default", "ready")) == ["failed"]


def test_the_retry_of_a_parent_leaves_out_a_child_that_was_cancelled_alone(queue: Queue) -> None:
    queue.push("parent")
    run_parent(queue)
    reserve(queue, "children").fail("no")
    queue.cancel(queue.jobs("children", "ready")[0].id)
    run_parent(queue)
    assert queue.retry(queue="default") == 1
    run_parent(queue)
    assert names(queue.jobs("children", "ready")) == ["failed"]
    reserve(queue, "children").done()
    run_parent(queue)
    assert names(queue.jobs(state="dead")) == ["parent"]


def test_a_cancelled_child_can_be_retried_with_its_parent(queue: Queue) -> None:
    parent = queue.push("parent", track=True)
    run_parent(queue)
    reserve(queue, "children").done()
    queue.cancel(child := queue.jobs("children", "ready")[0].id)
    run_parent(queue)
    queue.retry([child, parent])
    run_parent(queue)
    reserve(queue, "children").done()
    run_parent(queue)
    assert names(queue.jobs("default", "done")) == ["parent"]


@pytest.mark.parametrize("owner", ["flow", "parent"])
def test_a_failed_job_does_not_run_again_once_its_owner_is_cancelled(
    queue: Queue, owner: str
) -> None:
    members = [("member", None, {"queue": "children"})] * 2
    id = queue.batch(members) if owner == "flow" else queue.push("parent")
    run_parent(queue)
    reserve(queue, "children").fail("no")
    queue.cancel(id)
    with pytest.raises(ActionIncomplete, match=f'0 retried, 1 skipped: .* its {owner} "{id}"'):
        queue.retry(all=True)
    assert queue.reserve(["default", "children"]) is None
