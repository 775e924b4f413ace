# SPDX-License-Identifier: MIT
"""A worker with many queues notices every kind of work in an idle queue (rule C15)."""
from __future__ import annotations

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from conftest import Program, wait_for
from stores import STORES, fresh_store

QUEUES = [f"q:{i}" for i in range(1000)]
APPLICATION = """
worker.handle("note", lambda job, payload: record(payload))
worker.handle("fails", lambda job, payload: 1 / 0, failed=lambda *_: record("hook"))
worker.on("queue.paused", lambda event: record("paused"))
worker.on("queue.long_wait", lambda event: record(event.queue))
@on("pushes")
def pushes(job, name):
    queue.push("note", name, queue=name)
@on("waits")
def waits(job, payload):
    record("waits")
    while not os.path.exists("gate"):
        time.sleep(0.05)
"""


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


def expect(program: Program, value: str) -> None:
    wait_for(lambda: value in program.records(), f"the record {value!r}")


@contextmanager
def idle_worker(program: Program, **options: Any) -> Iterator[None]:
    """The lease is long, so that no renewal makes up for a missed wake-up."""
    program.queue.push("note", "started", queue="q:1")
    options.update(queues=QUEUES, stop_when_empty=False, lease=3600)
    process = program.start(APPLICATION, **options)
    try:
        expect(program, "started")
        yield
    finally:
        (program.directory / "gate").touch()
        process.send_signal(signal.SIGTERM)
        run = program.wait(process)
    assert run.code == 0 and "error:" not in run.err


@pytest.mark.parametrize("processes", [0, 1])
def test_queues_are_served_in_order(program: Program, processes: int) -> None:
    names = QUEUES[::37]
    for i, name in enumerate(reversed(names)):
        program.queue.push("note", name, queue=name, group="g" if i == 0 else None)
    assert program.run(APPLICATION, queues=QUEUES, processes=processes).code == 0
    assert program.records() == names


@pytest.mark.parametrize("processes", [0, 1])
def test_worker_does_not_stop_before_work_that_its_jobs_create(
    program: Program, processes: int
) -> None:
    program.queue.push("fails", queue="q:600")
    program.queue.push("pushes", "q:5", queue="q:900")
    assert program.run(APPLICATION, queues=QUEUES, processes=processes).code == 0
    assert sorted(program.records()) == ["hook", "q:5"]


def test_idle_worker_runs_plain_delayed_and_grouped_jobs(program: Program) -> None:
    kinds: list[dict[str, Any]] = [{}, {"delay": 1.2}, {"group": "g"}, {"group": "g", "delay": 0.1}]
    with idle_worker(program, processes=2):
        for name, options in zip(QUEUES[500:], kinds):
            program.queue.push("note", name, queue=name, **options)
            expect(program, name)


def test_timer_of_a_rate_limit_fires(program: Program) -> None:
    program.queue.limit("q:700", rate=1, per=1.5)
    with idle_worker(program):
        for value in ("first", "second"):
            program.queue.push("note", value, queue="q:700")
        expect(program, "second")


def test_paused_queue_is_served_after_it_is_resumed(program: Program) -> None:
    with idle_worker(program):
        program.queue.pause("q:300")
        expect(program, "paused")
        program.queue.push("note", "held", queue="q:300")
        program.queue.push("note", "later", queue="q:301")
        expect(program, "later")
        assert "held" not in program.records()
        program.queue.resume("q:300")
        expect(program, "held")


def test_job_with_an_expired_lease_is_rescued(program: Program) -> None:
    program.queue.push("note", "rescued", queue="q:800", tries=3)
    reserved = program.queue.reserve(["q:800"], lease=2)
    with idle_worker(program):
        expect(program, "rescued")
    assert reserved


def test_busy_worker_reports_a_long_wait(program: Program) -> None:
    with idle_worker(program, long_wait=1, prefetch=0):
        program.queue.push("waits", queue="q:2")
        expect(program, "waits")
        program.queue.push("note", queue="q:999")
        expect(program, "q:999")
