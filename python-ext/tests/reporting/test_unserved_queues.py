# SPDX-License-Identifier: MIT
"""The warning about jobs in a queue that a task declares and no worker serves (rule N14)."""
from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import Program
from stores import STORES, fresh_store, private_server

# The queues are checked in this order, so the warning about "last" follows any other.
QUEUES = "ready", "due", "blocked", "delayed", "empty", "paused", "served", "last"
TASKS = f"""
for name in {QUEUES}:
    worker.register(*(task(f"{{name}}.{{n}}", queue=name)(lambda: None) for n in range(2)))
"""
WARNING = re.compile(r'warning: jobs are waiting in the queue "(\w+)", which no worker serves')


@pytest.fixture(params=STORES)
def store(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


def read_warnings(program: Program, source: str, times: int = 1, processes: int = 1) -> list[str]:
    """Runs a worker until it has named the queue "last" so often. Returns all that it named."""
    program.queue.push("last.0", queue="last")
    process = program.start(source, stop_when_empty=False, max_time=85, processes=processes)
    assert process.stderr
    names: list[str] = []
    for line in process.stderr:
        names += WARNING.findall(line)
        if names.count("last") == times:
            break
    process.terminate()
    program.wait(process)
    return names


def test_it_names_each_queue_whose_due_jobs_have_no_worker(directory: Path, store: str) -> None:
    program = Program(directory, store)
    queue = program.queue
    queue.limit("blocked", "g", concurrency=1)
    queue.pause("paused")
    for name in "ready", "paused", "served", "served", "undeclared":
        queue.push("a", queue=name)
    queue.push("a", queue="blocked", group="g")
    queue.push("a", queue="due", delay=0.1)
    queue.push("a", queue="delayed", delay=3600)
    running = queue.reserve("served", 600)
    assert running
    assert read_warnings(program, TASKS) == ["ready", "due", "blocked", "last"]
    running.done()


def test_an_inline_worker_warns(program: Program) -> None:
    assert read_warnings(program, TASKS, processes=0) == ["last"]


@pytest.mark.slow
def test_named_pools_warn(program: Program) -> None:
    assert read_warnings(program, TASKS + 'worker.pools({"a": {"queues": ["ready"]}})') == ["last"]


@pytest.mark.slow
def test_it_is_repeated_after_a_minute(program: Program) -> None:
    started = time.monotonic()
    assert read_warnings(program, TASKS, times=2) == ["last", "last"]
    assert time.monotonic() - started > 60


@pytest.mark.slow
def test_a_worker_that_is_given_queues_does_not_warn(program: Program) -> None:
    program.queue.push("last.0", queue="last")
    run = program.run(TASKS, queues=["default"], stop_when_empty=False, max_time=8)
    assert run.code == 0 and not WARNING.search(run.err)


@pytest.mark.parametrize("server", ["redis"])
def test_a_failed_check_does_not_stop_the_worker(directory: Path, server: str) -> None:
    with private_server(server) as url:
        program = Program(directory, f"{url}?prefix=p")
        program.queue.push("a", queue="ready")
        without_ready = "resetkeys", "~{p}*", "~{p:[^r]*"
        command = ["redis-cli", "-u", url, "ACL", "SETUSER", "default", *without_ready]
        subprocess.run(command, check=True)

        source = TASKS + "on('a')(lambda job, payload: worker.stop())"
        process = program.start(source, stop_when_empty=False, max_time=60)
        assert process.stderr
        assert any("cannot check for jobs without a worker" in line for line in process.stderr)
        id = program.queue.push("a", track=True)
        assert program.wait(process).code == 0
        program.queue.wait(id, 0)
