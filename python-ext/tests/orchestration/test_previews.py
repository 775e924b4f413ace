# SPDX-License-Identifier: MIT
"""Previews of running steps (rule S22)."""
from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from uuid import UUID

import pytest

from jobqueue import Job, Queue, Step, Worker, task
from jobqueue.testing import JobTester
from stores import STORES, fresh_store


@dataclass
class Draft:
    id: UUID
    text: str


@pytest.fixture
def tester() -> Iterator[JobTester]:
    with JobTester() as tester:
        yield tester


@pytest.fixture
def dsn(request, directory):
    yield from fresh_store(getattr(request, "param", "sqlite"), directory)


def run_step(queue, function):
    """Runs function(step) as the step of a reserved job, and returns the step's result."""
    queue.push("reply", id="reply")
    job = queue.reserve()
    result = job.step("reply", function)
    job.done()
    return result


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_parent_has_the_preview_of_its_child_in_another_queue(queue):
    seen = []

    def stream(step: Step):
        seen.append(queue.preview(parent))
        step.preview("Hel")
        seen.append(queue.preview(parent))
        return "Hello"

    def write(job, payload):
        text = job.step("stream", stream)
        seen.append(queue.preview(parent))
        return text

    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("chat", lambda job, _: job.call("reply", "write", None, queue="llm"))
    worker.handle("write", write)
    parent = queue.push("chat", track=True)
    worker.run(["default", "llm"], max_jobs=3)  # the parent runs twice
    assert (queue.wait(parent, 0), queue.preview(parent)) == ("Hello", None)
    assert seen == [None, "Hel", None]


def test_unknown_job_has_no_preview(queue):
    assert (queue.preview("unknown"), queue.preview("")) == (None, None)


def test_stream_that_always_breaks_gets_only_its_tries(tester):
    calls = []

    def stream(step: Step):
        calls.append(step.cursor)
        step.preview(len(calls))
        raise ConnectionError

    @task("reply", tries=3, backoff=0)
    def reply(job: Job):
        job.step("stream", stream)

    tester.worker.register(reply)
    handle = reply.delay()
    tester.run_pending(raise_errors=False)
    assert (calls, handle.preview()) == ([None] * 3, None)


def test_async_step_publishes_a_preview(tester):
    async def stream(step: Step):
        await step.apreview(Draft(UUID(int=7), "Hel"))
        return await handle.apreview()

    @task("reply", track=True)
    async def reply(job: Job):
        return await job.astep("stream", stream)

    tester.worker.register(reply)
    handle = reply.delay()
    asyncio.run(tester.arun_pending())
    assert handle.wait(0) == {"id": UUID(int=7), "text": "Hel"}


@pytest.mark.parametrize("value", [object(), "x" * (2 << 20)], ids=["unsupported", "too large"])
def test_preview_that_cannot_be_stored_is_dropped_and_logged_once(queue, caplog, value):
    def stream(step: Step):
        step.preview(value)
        step.preview(value)
        return queue.preview("reply") or "done"

    assert run_step(queue, stream) == "done"
    assert caplog.text.count('dropped a preview of the step "reply"') == 1


def test_preview_is_dropped_while_the_step_has_locked_the_store(directory, caplog):
    path = directory / "locked.db"
    queue = Queue(f"sqlite:{path}", read_timeout=0.05)

    def stream(step: Step):
        with closing(sqlite3.connect(path)) as db:
            db.execute("BEGIN IMMEDIATE")
            step.preview("Hel")
        return queue.preview("reply") or "done"

    assert run_step(queue, stream) == "done"
    assert "dropped a preview" in caplog.text


def test_preview_after_the_end_of_the_job_is_dropped(queue):
    steps = []
    run_step(queue, lambda step: steps.append(step))
    steps[0].preview("late")
    assert queue.preview("reply") is None
