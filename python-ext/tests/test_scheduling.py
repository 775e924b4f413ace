# SPDX-License-Identifier: MIT
"""Job order and prefetch bounds with real workers on every store (rules C1, C13, G3)."""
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
worker.handle("note", lambda job, payload: note(payload))

@on("block")
def block(job, payload):
    open("blocked", "w").close()
    while not os.path.exists("continue"):
        time.sleep(0.01)
"""


@pytest.fixture(params=stores.KINDS)
def dsn(request: pytest.FixtureRequest, folder: Path) -> Iterator[str]:
    yield from stores.fresh(request.param, folder)


@pytest.mark.parametrize("tries", [1, 3])
def test_urgent_job_overtakes_jobs_that_turned_slow(program: Program, tries: int) -> None:
    program.queue.push_many([("trivial", None)] * 100 + [("slow", n) for n in range(100)])
    ended = program.run(
        HANDLERS
        + """
@on("slow")
def slow(job, n):
    note(n)
    if n == 0:
        queue.push("urgent", priority=9)
    time.sleep(0.6)

worker.handle("urgent", lambda job, payload: (note("urgent"), worker.stop()))
""",
        tries=tries,
        max_time=15,
    )
    assert ended.ledger() == [0, "urgent"]


def test_returned_jobs_keep_their_order_and_attempts(program: Program) -> None:
    queue = program.queue
    queue.push_many([("trivial", None)] * 100 + [("block", None)])
    queue.push_many(("note", n, {"tries": 1 if n % 3 else 3}) for n in range(60))
    process = program.start(HANDLERS)
    wait_for((program.folder / "blocked").exists, "the blocking job")
    wait_for(lambda: queue.stats("default").reserved == 1, "the prefetched jobs to return")
    (program.folder / "continue").touch()
    assert program.end(process).ledger() == list(range(60))


def test_stop_when_empty_runs_a_job_pushed_by_the_last_job(program: Program) -> None:
    program.queue.push_many([("trivial", None)] * 50 + [("last", None)])
    ended = program.run(
        HANDLERS + "worker.handle('last', lambda job, _: queue.push('note', 'follow-up'))",
        tries=3,
        recycle_jobs=51,
    )
    assert ended.ledger() == ["follow-up"]


@pytest.mark.parametrize("processes", [0, 1])
def test_job_that_came_due_during_another_job_goes_first(program: Program, processes: int) -> None:
    program.queue.push_many([("first", None), ("note", "ordinary")])
    ended = program.run(
        HANDLERS
        + """
@on("first")
def first(job, payload):
    queue.push("note", "urgent", priority=9, delay=0.05)
    time.sleep(0.3)
""",
        processes=processes,
    )
    assert ended.ledger() == ["urgent", "ordinary"]


@pytest.mark.parametrize("mode", ["reserve", "run_next"])
def test_overdue_job_is_picked_first(queue: Queue, mode: str) -> None:
    assert queue.reserve() is None
    queue.push("note", "ordinary")
    queue.push("note", "urgent", priority=9, delay=0.05)
    time.sleep(0.3)
    seen = []
    if mode == "reserve":
        job = queue.reserve()
        assert job is not None
        seen.append(job.payload)
        job.delete()
    else:
        Worker(queue).handle("note", lambda job, payload: seen.append(payload)).run_next()
    assert seen == ["urgent"]


def test_slow_looping_listener_does_not_starve_jobs(program: Program) -> None:
    program.queue.push_many([("note", "ran")] * 3)
    ended = program.run(
        HANDLERS + "worker.on('looping', lambda event: time.sleep(0.25))", max_time=15
    )
    assert ended.ledger() == ["ran"] * 3


def test_large_payloads_after_small_ones_are_not_fetched_at_once(program: Program) -> None:
    program.queue.push_many([("trivial", None)] * 1500)
    program.queue.push_many([("trivial", b"x" * 250_000)] * 240)
    program.queue.push("measure")
    ended = program.run(
        HANDLERS
        + """
def peak_mb(pid):
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) for line in status if "VmHWM" in line) // 1024

@on("measure")
def measure(job, payload):
    pids = subprocess.check_output(["pgrep", "-P", str(master)])
    note(max(map(peak_mb, map(int, pids.split()))) - peak_mb(master))

master = os.getpid()
""",
        tries=3,
        output="quiet",
    )
    assert ended.ledger()[0] < 20
