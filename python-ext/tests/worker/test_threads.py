# SPDX-License-Identifier: MIT
"""Threads can use an inline worker's Queue without interfering with the worker. These cases would
lose jobs, hang or crash if the worker shared the Queue's handle.

An inline worker (processes=0) runs jobs in the calling process. A handle is the library's
connection to the store.
"""
from __future__ import annotations

import os
import signal
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from conftest import HANG_SECONDS, wait_for
from stores import STORES, fresh_store

from jobqueue import Job, Queue, State, Worker

PUSHERS = 4
JOBS_PER_PUSHER = 120


@pytest.fixture(params=[*STORES, "memory"])
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    if request.param == "memory":
        yield "memory:"
    else:
        yield from fresh_store(request.param, directory)


def in_threads(count: int, target: Callable[[int], Any]) -> list[threading.Thread]:
    threads = [threading.Thread(target=target, args=(n,), daemon=True) for n in range(count)]
    for thread in threads:
        thread.start()
    return threads


def join(threads: list[threading.Thread]) -> None:
    for thread in threads:
        thread.join(HANG_SECONDS)
        assert not thread.is_alive(), "a thread hangs in a call of the Queue"


@pytest.mark.slow
def test_threads_and_handlers_push_while_the_worker_runs(dsn: str) -> None:
    """Rules B1, G8: every job runs once, whichever thread pushed it through the shared Queue."""
    queue, ran, failed = Queue(dsn), Counter[str](), list[BaseException]()
    worker = Worker(queue, processes=0, output="quiet", sleep=0.01)

    def first(job: Job, payload: Any) -> None:
        job.extend()
        assert not job.is_cancelled()
        queue.push("second", payload)  # through the same Queue, inside the worker
        ran["first"] += 1

    def second(job: Job, payload: Any) -> None:
        ran[str(payload)] += 1
        if sum(ran.values()) == 2 * PUSHERS * JOBS_PER_PUSHER:
            worker.stop()

    def push(n: int) -> None:
        try:
            for i in range(JOBS_PER_PUSHER):
                queue.push("first", f"{n}-{i}", priority=i % 3)
                if i % 20 == 0:
                    queue.stats("default")
        except BaseException as error:
            failed.append(error)
            worker.stop()

    worker.handle("first", first).handle("second", second)
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        threads = in_threads(PUSHERS, push)
        assert worker.run(max_time=HANG_SECONDS) == 0
        join(threads)
    finally:
        sys.setswitchinterval(interval)
    assert not failed
    assert ran.pop("first") == PUSHERS * JOBS_PER_PUSHER
    assert len(ran) == PUSHERS * JOBS_PER_PUSHER and set(ran.values()) == {1}
    assert queue.stats("default").backlog == 0
    assert worker.counters()["pushed"] == 2 * PUSHERS * JOBS_PER_PUSHER


def test_a_push_by_a_thread_wakes_an_idle_worker(dsn: str) -> None:
    """Rules C7, C9: a push from a thread is not blocked while the worker waits for jobs, and the
    worker runs the job."""
    queue, ran = Queue(dsn), list[int]()
    worker = Worker(queue, processes=0, output="quiet", sleep=0.2, lease=3600)
    worker.handle("a", lambda job, n: ran.append(n))

    def push(_: int) -> None:
        for n in range(3):
            time.sleep(0.3)  # let the worker become idle
            queue.push("a", n)
            wait_for(lambda: n in ran, "the job")

    threads = in_threads(1, push)
    assert worker.run(max_jobs=3, max_time=HANG_SECONDS) == 0
    join(threads)
    assert ran == [0, 1, 2]


def test_a_thread_stops_an_idle_worker(dsn: str) -> None:
    """Rule H1: an idle worker stops without waiting for a heartbeat."""
    queue = Queue(dsn)
    worker = Worker(queue, processes=0, output="quiet", lease=3600)

    def stop(_: int) -> None:
        wait_for(worker.ready, "the worker")
        time.sleep(0.1)
        worker.stop()

    threads = in_threads(1, stop)
    assert worker.run(max_time=HANG_SECONDS) == 0
    assert worker._core.stop_summary()[0] == "shutdown requested"
    join(threads)


@pytest.mark.parametrize("processes", [0, 1])
def test_a_thread_stops_a_worker_that_is_just_starting(directory: Path, processes: int) -> None:
    """Rule H1: stopping is safe at any time, including during startup."""
    queue, finished = Queue(f"sqlite:{directory}/queue.db"), threading.Event()
    worker = Worker(queue, processes=processes, output="quiet", drain=5)

    def stop_repeatedly(_: int) -> None:
        while not finished.is_set():
            worker.stop()
            worker.ready()
            assert worker.counters()["received"] == 0

    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        threads = in_threads(1, stop_repeatedly)
        for _ in range(2 if processes else 60):
            assert worker.run(max_time=HANG_SECONDS) == 0
            assert worker._core.stop_summary()[0] == "shutdown requested"
        finished.set()
        join(threads)
    finally:
        sys.setswitchinterval(interval)


def test_stop_from_a_thread_starts_the_drain(queue: Queue) -> None:
    """Rule H1: the handler is interrupted `drain` seconds after the stop request."""
    worker = Worker(queue, processes=0, output="quiet", drain=0.2, timeout=0)
    job_started = threading.Event()

    def sleeps(job: Job, payload: Any) -> None:
        job_started.set()
        time.sleep(HANG_SECONDS)

    def stop(_: int) -> None:
        job_started.wait()
        worker.stop()

    worker.handle("sleeps", sleeps)
    id = queue.push("sleeps")
    threads = in_threads(1, stop)
    assert worker.run() == 13  # the exit code after an interrupted job
    join(threads)
    info = queue.find(id)
    assert info is not None and info.state is State.READY and info.failures == 0


def test_output_callable_can_push(dsn: str) -> None:
    """Rule B1: log lines are emitted from inside the worker's calls."""
    queue, lines = Queue(dsn), list[str]()
    ran: list[Any] = []

    def output(line: str) -> None:
        lines.append(line)
        if len(lines) < 5:
            queue.push("logged", len(lines))

    worker = Worker(queue, processes=0, output=output)
    worker.handle("logged", lambda job, payload: ran.append(payload))
    assert worker.run(stop_when_empty=True, max_time=HANG_SECONDS) == 0
    assert worker.run(stop_when_empty=True, max_time=HANG_SECONDS) == 0
    assert sorted(ran) == [1, 2, 3, 4]


def test_a_thread_outlives_its_handler(dsn: str) -> None:
    """Rules C11, D3: using a finished job raises an error only in the calling thread."""
    queue, errors, ran = Queue(dsn), list[BaseException](), list[Any]()
    worker = Worker(queue, processes=0, output="quiet")
    threads: list[threading.Thread] = []

    def starts_thread(job: Job, payload: Any) -> None:
        def use_job(_: int) -> None:
            try:
                while True:
                    job.extend()
                    job.is_cancelled()
                    job.progress(1)
            except RuntimeError as error:
                errors.append(error)

        ran.append(payload)
        threads.extend(in_threads(1, use_job))
        time.sleep(0.002)

    worker.handle("starts_thread", starts_thread)
    for n in range(20):
        queue.push("starts_thread", n, track=n % 2 == 0)
    assert worker.run(stop_when_empty=True, max_time=HANG_SECONDS) == 0
    join(threads)
    assert sorted(ran) == list(range(20))
    assert [str(error) for error in errors] == ["the job has ended"] * 20


@pytest.mark.parametrize("store", [store for store in STORES if store != "sqlite"])
def test_process_forked_by_a_handler_can_push(store: str, directory: Path) -> None:
    """Rule D7: the fork can push even if another thread was using the handle. SQLite is
    excluded because its own locks do not survive such a fork."""
    for dsn in fresh_store(store, directory):
        fork_while_threads_push(Queue(dsn))


def fork_while_threads_push(queue: Queue) -> None:
    worker = Worker(queue, processes=0, output="quiet")
    finished = threading.Event()
    statuses: list[int] = []

    def pushes(_: int) -> None:
        while not finished.is_set():
            queue.push("other", queue="elsewhere")

    def forks(job: Job, payload: Any) -> None:
        pid = os.fork()
        if pid == 0:
            signal.alarm(30)
            try:
                queue.push("from.the.child", queue="child")
            finally:
                os._exit(sys.exc_info()[0] is not None)
        statuses.append(os.waitpid(pid, 0)[1])

    worker.handle("forks", forks, timeout=30)
    for _ in range(20):
        queue.push("forks")
    threads = in_threads(2, pushes)
    assert worker.run(stop_when_empty=True, max_time=HANG_SECONDS) == 0
    finished.set()
    join(threads)
    remaining = [
        (info.state.value, info.last_error)
        for state in State
        if state != "done"  # lists the summaries of recent jobs
        for info in queue.jobs("default", state)
    ]
    assert (remaining, statuses) == ([], [0] * 20)
    assert queue.stats("child").ready == 20


def test_worker_uses_the_store_that_its_queue_resolved(
    directory: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A Queue's location is resolved at construction and also applies to its worker and wait()."""
    monkeypatch.chdir(directory)
    monkeypatch.setenv("JOBQUEUE_DSN_MAIL", "sqlite:one.db")
    queue = Queue("mail")
    (directory / "sub").mkdir()
    monkeypatch.chdir(directory / "sub")
    monkeypatch.setenv("JOBQUEUE_DSN_MAIL", "sqlite:two.db")
    connections: list[str] = []
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("add", lambda job, payload: payload + 1)
    worker.on("job.processed", lambda event: connections.append(event.connection))
    id = queue.push("add", 1, track=True)
    assert worker.run_next()
    assert queue.wait(id, timeout=30) == 2
    assert connections == ["mail"]
    assert (
        not (directory / "sub" / "one.db").exists() and not (directory / "sub" / "two.db").exists()
    )
