# SPDX-License-Identifier: MIT
"""Job order and prefetch bounds with real workers on every store (rules C1, C13, G3).

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import stores
from conftest import Program, wait_for
from jobqueue import Queue, Worker

HANDLERS = """
worker.handle("trivial", lambda job, payload: None)
worker.handle("record", lambda job, payload: record(payload))

@on("block")
def block(job, payload):
    open("blocked", "w").close()
    while not os.path.exists("continue"):
        time.sleep(0.01)
"""


@pytest.fixture(params=stores.STORES)
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from stores.fresh_store(request.param, directory)


@pytest.mark.parametrize("tries", [1, 3])
def test_urgent_job_overtakes_prefetched_slow_jobs(program: Program, tries: int) -> None:
    program.queue.push_many([("trivial", None)] * 100 + [("slow", n) for n in range(100)])
    run = program.run(
        HANDLERS
        + """
@on("slow")
def slow(job, n):
    record(n)
    if n == 0:
        queue.push("urgent", priority=9)
        while queue.stats("default").reserved > 1:  # until the prefetched jobs are requeued
            time.sleep(0.01)
    time.sleep(0.6)

worker.handle("urgent", lambda job, payload: (record("urgent"), worker.stop()))
""",
        tries=tries,
    )
    assert run.records() == [0, "urgent"]


def test_requeued_prefetched_jobs_keep_their_order_and_attempts(program: Program) -> None:
    queue = program.queue
    queue.push_many([("trivial", None)] * 100 + [("block", None)])
    queue.push_many(("record", n, {"tries": 1 if n % 3 else 3}) for n in range(60))
    process = program.start(HANDLERS)
    wait_for((program.directory / "blocked").exists, "the blocking job")
    wait_for(lambda: queue.stats("default").reserved == 1, "the prefetched jobs to return")
    (program.directory / "continue").touch()
    assert program.wait(process).records() == list(range(60))


def test_stop_when_empty_runs_a_job_pushed_by_the_last_job(program: Program) -> None:
    program.queue.push_many([("trivial", None)] * 50 + [("last", None)])
    run = program.run(
        HANDLERS + "worker.handle('last', lambda job, _: queue.push('record', 'follow-up'))",
        tries=3,
        recycle_jobs=51,
    )
    assert run.records() == ["follow-up"]


@pytest.mark.parametrize("processes", [0, 1])
def test_job_that_came_due_during_another_job_goes_first(program: Program, processes: int) -> None:
    program.queue.push_many([("first", None), ("record", "ordinary")])
    run = program.run(
        HANDLERS
        + """
@on("first")
def first(job, payload):
    queue.push("record", "urgent", priority=9, delay=0.05)
    time.sleep(0.3)
""",
        processes=processes,
    )
    assert run.records() == ["urgent", "ordinary"]


@pytest.mark.parametrize("mode", ["reserve", "run_next"])
def test_overdue_job_is_picked_first(queue: Queue, mode: str) -> None:
    assert queue.reserve() is None
    queue.push("record", "ordinary")
    queue.push("record", "urgent", priority=9, delay=0.05)
    time.sleep(0.3)
    seen = []
    if mode == "reserve":
        job = queue.reserve()
        assert job is not None
        seen.append(job.payload)
        job.delete()
    else:
        Worker(queue).handle("record", lambda job, payload: seen.append(payload)).run_next()
    assert seen == ["urgent"]


def test_slow_looping_listener_does_not_starve_jobs(program: Program) -> None:
    program.queue.push_many([("record", "ran")] * 3)
    run = program.run(HANDLERS + "worker.on('looping', lambda event: time.sleep(0.25))")
    assert run.records() == ["ran"] * 3


@pytest.mark.slow
def test_large_payloads_after_small_ones_are_not_fetched_at_once(program: Program) -> None:
    program.queue.push_many([("trivial", None)] * 1500)
    program.queue.push_many([("trivial", b"x" * 250_000)] * 240)
    program.queue.push("measure")
    run = program.run(
        HANDLERS
        + """
def peak_mb(pid):
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) for line in status if "VmHWM" in line) // 1024

@on("measure")
def measure(job, payload):
    pids = subprocess.check_output(["pgrep", "-P", str(master)])
    record(max(map(peak_mb, map(int, pids.split()))) - peak_mb(master))

master = os.getpid()
""",
        tries=3,
        output="quiet",
    )
    assert run.records()[0] < 20
