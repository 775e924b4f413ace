# SPDX-License-Identifier: MIT
"""Shared fixtures: private stores and worker subprocesses."""
from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from jobqueue import Job, JobInfo, Queue, Worker

ROOT = Path(os.environ.get("JOBQ_SRCDIR") or Path(__file__).resolve().parents[2])
# The only limit on how long something may take. It ends a test that hangs.
HANG_SECONDS = 90


@pytest.fixture(autouse=True)
def close_event_loop() -> Iterator[None]:
    """pytest-asyncio leaves an event loop open after each test."""
    yield
    try:
        loop = asyncio.get_event_loop_policy().get_event_loop()
    except RuntimeError:
        return
    if not loop.is_running():
        asyncio.set_event_loop(None)
        loop.close()


@pytest.fixture
def directory() -> Iterator[Path]:
    """A temporary directory, in memory if possible, since these tests do not need a disk."""
    base = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
    path = Path(tempfile.mkdtemp(prefix="jobqueue-", dir=base))
    yield path
    shutil.rmtree(path, ignore_errors=True)


@pytest.fixture
def dsn(directory: Path) -> str:
    return f"sqlite://{directory}/queue.db?synchronous=normal"


@pytest.fixture
def queue(dsn: str) -> Queue:
    return Queue(dsn)


class WorkerRun:
    """The exit code and output of a finished worker program, and access to its store."""

    def __init__(self, program: Program, code: int, out: str, err: str) -> None:
        self.code = code
        self.out = out
        self.err = err
        self.queue = program.queue
        self.records = program.records

    def dead(self, name: str) -> JobInfo:
        """Returns the newest dead job with this name, which must exist."""
        jobs = self.queue.jobs(state="dead", name=name)
        assert jobs, f"no dead job {name}; the worker printed:\n{self.out}{self.err}"
        return jobs[0]


# A test's program can use `queue`, `worker`, @on(name, **options) to register a handler, and
# record(*values) to pass JSON values from any of its processes to the test. A coroutine can
# wait with `await until(condition)`.
HEAD = """
import asyncio, contextvars, functools, json, logging, os, signal, subprocess, sys, threading, time
from jobqueue import *
queue = Queue({dsn!r})
worker = Worker(queue, processes=1, tries=1, backoff=0.05, timeout=300, output="jobs")
def record(*values):
    fd = os.open({records!r}, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    os.write(fd, (json.dumps(values if len(values) > 1 else values[0]) + "\\n").encode())
    os.close(fd)
async def until(condition):
    while not condition():
        await asyncio.sleep(0.01)
def on(name, **options):
    def add(function):
        worker.handle(name, function, **options)
        return function
    return add
"""
TAIL = """
if __name__ == "__main__":
    sys.exit(worker.run(**dict(stop_when_empty=True, max_time=300) | {options!r}))
"""


class Program:
    """A worker program whose source is inserted between HEAD and TAIL."""

    def __init__(self, directory: Path, dsn: str) -> None:
        self.directory = directory
        self.dsn = dsn
        self.queue = Queue(dsn)
        self.records_path = directory / "records"

    def records(self) -> list[Any]:
        """Returns what the program has passed to record() so far, in order."""
        lines = self.records_path.read_text().splitlines() if self.records_path.exists() else []
        return [json.loads(line) for line in lines]

    def write(self, source: str, **options: Any) -> Path:
        """Writes the program to a file. The options are passed to worker.run()."""
        path = self.directory / "program.py"
        head = HEAD.format(dsn=self.dsn, records=str(self.records_path))
        path.write_text(head + textwrap.dedent(source) + TAIL.format(options=options))
        return path

    def start(self, source: str, **options: Any) -> subprocess.Popen[str]:
        env = {key: value for key, value in os.environ.items() if key != "PYTHONUNBUFFERED"}
        return subprocess.Popen(
            [sys.executable, str(self.write(source, **options))],
            env=env,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            cwd=self.directory,
        )

    def wait(self, process: subprocess.Popen[str]) -> WorkerRun:
        try:
            out, err = process.communicate(timeout=HANG_SECONDS)
        except subprocess.TimeoutExpired:
            process.send_signal(signal.SIGKILL)
            out, err = process.communicate()
            raise AssertionError(
                f"the worker did not exit within {HANG_SECONDS} s:\n{out}{err}"
            ) from None
        assert "ResourceWarning" not in err, err
        return WorkerRun(self, process.returncode, out, err)

    def run(self, source: str, **options: Any) -> WorkerRun:
        return self.wait(self.start(source, **options))


@pytest.fixture
def program(directory: Path, dsn: str) -> Program:
    return Program(directory, dsn)


def wait_for(condition: Callable[[], Any], description: str) -> Any:
    """Polls until the condition returns a true value, and returns that value."""
    deadline = time.monotonic() + HANG_SECONDS
    while not (value := condition()):
        assert time.monotonic() < deadline, f"waited {HANG_SECONDS} s for {description}"
        time.sleep(0.01)
    return value


def run_one(
    queue: Queue, handler: Callable[..., Any], payload: Any = None, **options: Any
) -> JobInfo | None:
    """Pushes a job, runs it in this process and returns its JobInfo, or None if it was deleted."""
    name = re.sub(r"\W", "", getattr(handler, "__name__", "handler")) or "handler"
    worker = Worker(queue, processes=0, tries=1)
    worker.handle(name, handler, **options)
    id = queue.push(name, payload)
    assert worker.run_next()
    return queue.find(id)


def must_not_run(job: Job, payload: Any) -> None:
    raise AssertionError("this handler must not run")
