# SPDX-License-Identifier: MIT
"""Where a killed job was (rule I6), max_memory (rule I7), and what attempts use (rule N10)."""
from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from conftest import HANG_SECONDS, wait_for
from jobqueue import Queue

SCRIPT = Path(__file__).with_name("killed_worker.py")
Start = Callable[..., subprocess.Popen[bytes]]


@pytest.fixture
def start(directory: Path, dsn: str) -> Iterator[Start]:
    processes = []

    def start(*options: str, launcher: tuple[str, ...] = ()) -> subprocess.Popen[bytes]:
        command = [*launcher, sys.executable, str(SCRIPT), "work", "--processes=1", *options]
        environment = {**os.environ, "JOBQUEUE_DSN": dsn, "PYTHONDEVMODE": ""}
        with (directory / "log").open("a") as log:
            processes.append(subprocess.Popen(command, env=environment, cwd=directory, stderr=log))
        return processes[-1]

    yield start
    for process in processes:
        process.kill()
        process.wait()
    print((directory / "log").read_text())


def drain(start: Start, *options: str) -> None:
    assert start("--stop-when-empty", "--tries=1", *options).wait(HANG_SECONDS) == 0


def find(queue: Queue, job_id: str) -> Any:
    return queue.find(job_id)


@pytest.mark.parametrize(
    "function, concurrency", [("query", 1), ("coroutine", 1), ("coroutine", 2)]
)
def test_timeout_names_the_blocked_function(
    start: Start, queue: Queue, function: str, concurrency: int
) -> None:
    job_id = queue.push(function, timeout=0.5)
    drain(start, f"--async-concurrency={concurrency}")
    error = find(queue, job_id).last_error
    assert f"timeout of 0.5 s and was killed in {function}() at {SCRIPT}:" in error["message"]
    assert error["trace"].startswith("Traceback (most recent call last):\n")
    assert error["trace"].endswith(f", in {function}\n")


@pytest.mark.parametrize("preload", ["true", "false"])
def test_crash_is_logged_with_frames(
    start: Start, queue: Queue, directory: Path, preload: str
) -> None:
    queue.push("crash")
    drain(start, f"--preload={preload}")
    assert ", in crash\n    ctypes.string_at(0)\n" in (directory / "log").read_text()


def test_hard_cancellation_names_the_place(start: Start, queue: Queue, directory: Path) -> None:
    job_id = queue.push("query")
    start()
    wait_for((directory / "started").exists, "the job")
    queue.cancel(job_id, hard=True)
    error = wait_for(lambda: find(queue, job_id).last_error, "the error")
    assert ", in query\n" in error["trace"]


def test_job_that_blocks_all_signals_is_still_killed(start: Start, queue: Queue) -> None:
    job_id = queue.push("block_signals", timeout=0.2)
    drain(start)
    assert find(queue, job_id).reason == "timed_out"


def test_max_memory_kills_only_the_large_job(start: Start, queue: Queue, directory: Path) -> None:
    other, large = queue.push("wait"), queue.push("grow", 3600)
    start("--processes=2", "--max-memory=100", "--tries=1")
    error = wait_for(lambda: find(queue, large).last_error, "the error")
    assert (
        "exceeded the memory limit (max_memory) of 100 MB and was killed in grow()"
        in error["message"]
    )
    assert find(queue, large).history[0]["peak_memory"] > 100_000_000
    (directory / "gate").touch()
    queue.wait(other, timeout=HANG_SECONDS)


def test_job_is_not_killed_for_the_leaks_of_earlier_jobs(start: Start, queue: Queue) -> None:
    queue.push_many([("leak", None)] * 5)
    drain(start, "--max-memory=130")
    assert queue.jobs(state="dead") == []


def test_max_memory_needs_children(start: Start, directory: Path) -> None:
    assert start("--processes=0", "--max-memory=100").wait(HANG_SECONDS) == 2
    assert "--max-memory needs child processes" in (directory / "log").read_text()


@pytest.mark.parametrize("processes", [0, 1])
def test_each_attempt_has_its_own_usage(start: Start, queue: Queue, processes: int) -> None:
    ids = queue.push("grow", 0), queue.push("compute", 0.1), queue.push("compute", 0)
    # If pytest started the worker directly, its own size would be the least peak (rule N10).
    launcher = "timeout", str(HANG_SECONDS)
    assert start("--stop-when-empty", f"--processes={processes}", launcher=launcher).wait() == 0
    large, busy, empty = (find(queue, job_id).history[0] for job_id in ids)
    assert large["peak_memory"] > 150_000_000 > busy["peak_memory"]
    assert busy["cpu_time"] > 0.09 > empty["cpu_time"]


@pytest.mark.slow
def test_jobs_that_lost_two_workers_run_apart(start: Start, queue: Queue, directory: Path) -> None:
    """See rule C5."""
    ids = [queue.push("wait", record_starts_from=1) for _ in range(2)]
    options = "--processes=2", "--lease=2"
    for crashes in range(2):
        master = start(*options).pid
        for job_id in ids:
            wait_for((directory / f"{job_id}.{crashes}").exists, "the job")
        children = Path(f"/proc/{master}/task/{master}/children").read_text().split()
        for number in signal.SIGSTOP, signal.SIGKILL:
            for pid in *children, master:
                os.kill(int(pid), number)
    start(*options)
    wait_for(lambda: list(directory.glob("*.2")), "one job")
    wait_for(lambda: any(find(queue, i).deliveries > 4 for i in ids), "two postponements")
    assert len(list(directory.glob("*.2"))) == 1
    (directory / "gate").touch()
    for job_id in ids:
        queue.wait(job_id, timeout=HANG_SECONDS)
