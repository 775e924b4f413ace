# SPDX-License-Identifier: MIT
"""The limits that a worker or a framework's configuration declares (rule U11)."""
from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from conftest import Program, wait_for
from jobqueue import Queue, StoreError, Worker, console
from jobqueue._queue.declared_limits import DeclaredLimits
from stores import STORES, fresh_store, server_command

SELECTORS = [{}, {"group": "*"}, {"group": "a"}, {"name": "a"}, {"tag": "a"}, {"arg": "a=1"}]
HOURLY = """
worker.limit("default", rate=1, per=3600)
worker.handle("job", lambda job, payload: record("ran"))
worker.on("store.error", lambda event: record("down"))
"""


@pytest.fixture(params=STORES)
def store(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


@pytest.fixture(params=["redis"])
def server(request: pytest.FixtureRequest) -> Iterator[tuple[str, str]]:
    """The directory and DSN of a server that loses its data when it stops."""
    path = tempfile.mkdtemp(prefix="jobqueue-")
    yield path, server_command("start", request.param, path, "--owner", str(os.getpid()))
    server_command("remove", path)


def start(dsn: str, rate: int | None, source: str = "from a test", **jobs: Any) -> Queue:
    """Starts a worker like queue:work, which declares this rate or else no limit."""
    queue = Queue(dsn)
    limits = DeclaredLimits(queue, source)
    if rate:
        limits.add("default", rate=rate, **jobs)
    queue.reserve()
    return queue


def rates(queue: Queue) -> list[int]:
    return [limit["rate"] for limit in queue.limits("default")]


def test_limits_follow_their_declarations(store: str) -> None:
    for jobs in SELECTORS:
        for rate in 1, 2, None, 2, None:
            assert rates(start(store, rate, **jobs)) == ([rate] if rate else [])


@pytest.mark.parametrize("jobs", SELECTORS)
def test_an_operators_change_stands_until_the_declared_values_change(dsn: str, jobs: Any) -> None:
    start(dsn, 1, **jobs).limit("default", rate=9, **jobs)
    assert rates(start(dsn, 1, **jobs)) == [9]
    assert rates(start(dsn, 2, **jobs)) == [2]
    Queue(dsn).remove_limit("default", **jobs)
    assert rates(start(dsn, 2, **jobs)) == []
    assert rates(start(dsn, 3, **jobs)) == [3]


def test_adding_or_deleting_a_declaration_keeps_an_operators_limit(queue: Queue, dsn: str) -> None:
    queue.limit("default", rate=9)
    assert rates(start(dsn, 1)) == rates(start(dsn, None)) == [9]


def test_the_limits_of_another_framework_stay(dsn: str) -> None:
    start(dsn, 1)
    assert rates(start(dsn, None, source="from another")) == [1]


def test_a_starting_worker_warns_of_an_operators_change(program: Program) -> None:
    assert "not as configured" not in program.run(HOURLY).err
    program.queue.remove_limit("default")
    assert program.run(HOURLY).err.count('in queue "default" is not as configured') == 1


@pytest.mark.parametrize("rate", [2, None])
def test_a_worker_of_the_previous_release_reverts_nothing(dsn: str, rate: int | None) -> None:
    old = start(dsn, 1)
    start(dsn, rate)
    old.reserve("other")  # a new queue makes the next check due
    assert rates(old) == ([rate] if rate else [])


def test_the_later_release_wins_after_a_loss(server: tuple[str, str]) -> None:
    path, dsn = server
    old = start(dsn, 1)
    server_command("kill", path)
    with pytest.raises(StoreError):
        old.reserve()
    server_command("restart", path)
    new = start(dsn, 2)
    server_command("kill", path)
    with pytest.raises(StoreError):
        new.reserve()
    server_command("restart", path)
    for worker, rate in (old, 1), (new, 2):
        worker.reserve()
        assert rates(worker) == [rate]


@pytest.mark.parametrize("processes", [0, 2])
def test_a_limit_is_back_before_the_first_fetch(
    server: tuple[str, str], directory: Path, processes: int
) -> None:
    path, dsn = server
    program = Program(directory, dsn)
    server_command("kill", path)
    worker = program.start(HOURLY, processes=processes, stop_when_empty=False)
    try:
        for outage in 1, 2:  # at the start, and while the worker runs
            wait_for(lambda: program.records()[-1:] == ["down"], "the outage")
            server_command("restart", path)
            queue = Queue(dsn)
            for _ in range(3):
                queue.push("job")
            wait_for(lambda q=queue: q.stats("default").blocked == 2, "the limit")
            wait_for(lambda n=outage: program.records().count("ran") == n, "one job")
            server_command("kill", path)
    finally:
        worker.kill()
        program.wait(worker)


def run_worker(dsn: str, **rates_by_name: int) -> Queue:
    """Runs a plain worker that declares a rate for each job name."""
    worker = Worker(Queue(dsn), processes=0, output="jobs")
    for name, rate in rates_by_name.items():
        worker.limit("default", name=name, rate=rate)
    assert worker.run(stop_when_empty=True) == 0
    return worker.queue


def test_a_restarted_worker_keeps_an_operators_change(store: str) -> None:
    run_worker(store, a=1).limit("default", name="a", rate=9)
    assert rates(run_worker(store, a=1)) == [9]
    assert rates(run_worker(store, a=2)) == [2]


def test_a_worker_reports_the_limit_that_it_removes(dsn: str, capfd: Any) -> None:
    run_worker(dsn, a=1, b=2)
    assert rates(run_worker(dsn, b=2)) == [2]
    assert 'Removed the limit for a in queue "default"' in capfd.readouterr().out


def test_a_worker_without_limits_removes_none(dsn: str) -> None:
    run_worker(dsn, a=1)
    assert rates(run_worker(dsn)) == [1]


def test_run_next_obeys_a_declared_limit(queue: Queue) -> None:
    worker = Worker(queue).handle("job", lambda job, payload: None)
    worker.limit("default", rate=1, per=3600)
    queue.push_many([("job", None)] * 2)
    assert [worker.run_next() for _ in range(3)].count(True) == 1


def test_a_limit_goes_to_the_store_of_the_command_line(
    dsn: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("JOBQUEUE_DSN", "memory:")
    worker = Worker(Queue(), processes=0).limit("default", rate=1)
    assert console.run(["jobs.py", "work", dsn, "--stop-when-empty"], worker) == 0
    assert rates(Queue(dsn)) == [1]


def test_declaring_a_limit_calls_no_store(queue: Queue) -> None:
    Worker(queue).limit("default", rate=1)
    assert rates(queue) == []


def test_a_second_limit_for_the_same_jobs_is_refused(queue: Queue) -> None:
    worker = Worker(queue)
    for jobs in SELECTORS:
        worker.limit("default", concurrency=1, **jobs)
        with pytest.raises(ValueError, match="already declared; give all of its options in one"):
            worker.limit("default", rate=1, **jobs)
