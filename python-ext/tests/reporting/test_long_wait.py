# SPDX-License-Identifier: MIT
"""The event queue.long_wait (rule N8)."""
from __future__ import annotations

import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from conftest import Program, wait_for
from jobqueue import Queue, Worker
from stores import STORES, fresh_store

APPLICATION = """
def waits(job, payload):
    record("job")
    while not os.path.exists("gate"):
        time.sleep(0.05)
worker.handle("waits", waits)
worker.on("child.started", lambda e: record("child"))
worker.on("queue.long_wait", lambda e: record([e.queue, e.data["wait"]]))
"""


@contextmanager
def busy_workers(program: Program, count: int = 1, processes: int = 1) -> Iterator[None]:
    """Runs workers with long_wait=1, and waits until each has started a job that does not end."""
    options = {"processes": processes, "long_wait": 1, "scale_down_after": 0.2, "timeout": 0}
    started = []
    try:
        for _ in range(count):
            started.append(program.start(APPLICATION, stop_when_empty=False, **options))
            wait_for(lambda: program.records().count("child") >= len(started), "the worker")
            program.queue.push("waits")
            wait_for(lambda: program.records().count("job") == len(started), "the job to start")
        yield
    finally:
        (program.directory / "gate").touch()
        for process in started:
            process.send_signal(signal.SIGTERM)
        for process in started:
            assert program.wait(process).code == 0


def events(program: Program) -> list[list[object]]:
    return [record for record in program.records() if isinstance(record, list)]


def test_inline_worker_reports_between_jobs(queue: Queue, capfd: pytest.CaptureFixture) -> None:
    seen = []
    queue.push_many([("slow", None)] * 3)
    worker = Worker(queue, processes=0, output="quiet", long_wait=0.1)
    worker.handle("slow", lambda job, payload: time.sleep(0.15))
    worker.on("queue.long_wait", lambda event: seen.append((event.queue, event.data["wait"])))
    assert worker.run(stop_when_empty=True) == 0
    assert seen and all(name == "default" and wait >= 0.1 for name, wait in seen)
    assert 'warning: long wait on queue "default"' in capfd.readouterr().err

    seen.clear()
    queue.push_many([("slow", None)] * 2)
    assert worker.run(stop_when_empty=True, long_wait=0) == 0
    assert seen == []


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("group", [None, "shop"])
def test_busy_workers_report_once_in_five_periods(
    directory: Path, store: str, group: str | None
) -> None:
    with contextmanager(fresh_store)(store, directory) as dsn:
        check_reports(Program(directory, dsn), group)


def check_reports(program: Program, group: str | None) -> None:
    with busy_workers(program, count=3):
        pushed = time.time()
        program.queue.push_many([("waits", None, {"group": group})] * 10)
        wait_for(lambda: len(events(program)) >= 2, "two events")
        time.sleep(1.5)  # until every worker could have started a spare child
        assert len(events(program)) <= 1 + (time.time() - pushed - 1) / 5
        assert all(event[0] == "default" and event[1] >= 1 for event in events(program))
        assert program.records().count("job") == 3  # the spare children take no jobs


# The job causes a long wait in its first 100 ms. It then waits for the event, for ten times as long
# as it takes to start a spare child. Its progress keeps the dispatcher awake.
CAUSES_A_LONG_WAIT = """
def causes_wait(job, payload):
    open("began", "w").close()
    queue.push("behind")
    deadline = time.monotonic() + 10
    while not os.path.exists("event") and time.monotonic() < deadline:
        job.progress(50)
        time.sleep(0.005)
    record({"has_event": os.path.exists("event")})
def on_long_wait(event):
    if os.path.exists("began"):
        open("event", "w").close()
worker.handle("causes_wait", causes_wait)
worker.handle("behind", lambda job, payload: None)
worker.on("child.started", lambda e: record("child"))
worker.on("queue.long_wait", on_long_wait)
"""


def event_arrives_during_the_job(directory: Path) -> bool:
    directory.mkdir()
    program = Program(directory, f"sqlite:{directory}/queue.db?synchronous=normal")
    process = program.start(CAUSES_A_LONG_WAIT, long_wait=0.02, prefetch=0, stop_when_empty=False)
    try:
        wait_for(program.records, "the child")
        program.queue.push("causes_wait")
        [end] = wait_for(lambda: [r for r in program.records() if r != "child"], "the job's end")
        return bool(end["has_event"])
    finally:
        process.send_signal(signal.SIGTERM)
        assert program.wait(process).code == 0


@pytest.mark.slow
@pytest.mark.xfail(
    strict=True, raises=TimeoutError, reason="a child that has just begun a job is free (rule M1)"
)
def test_event_does_not_wait_for_a_job_that_has_just_begun(directory: Path) -> None:
    for attempt in range(50):  # a stalled process can hide the race
        if not event_arrives_during_the_job(directory / str(attempt)):
            raise TimeoutError("the event has waited for the end of the job")


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["pause", "delay", "limit", "limit and idle child"])
def test_jobs_that_may_not_start_are_not_reported(program: Program, cause: str) -> None:
    if "limit" in cause:
        program.queue.limit("default", concurrency=1)
    with busy_workers(program, processes=2 if "idle" in cause else 1):
        if cause == "pause":
            program.queue.pause("default")
        program.queue.push_many([("waits", None, {"delay": 60 * (cause == "delay")})] * 3)
        time.sleep(3.5)  # a period, and the time to start a spare child
        assert events(program) == []
