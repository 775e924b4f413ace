# SPDX-License-Identifier: MIT
"""With async_concurrency, one child process runs several jobs of async handlers at once.

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import asyncio
import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from conftest import ROOT, Program, must_not_run, wait_for
from jobqueue import Job, Queue, Worker, _core, task


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    """The DSN of a private Redis."""
    directory = tempfile.mkdtemp()
    os.chmod(directory, 0o755)
    tool = ROOT / "tools/server"
    start = [str(tool), "start", "redis", directory, "--owner", str(os.getpid())]
    result = subprocess.run(start, stdout=subprocess.PIPE, text=True, check=True)
    yield result.stdout.split()[-1]
    subprocess.run([str(tool), "remove", directory], check=True)


@pytest.fixture(params=["sqlite", "redis"])
def dsn(request: pytest.FixtureRequest, directory: Path) -> str:
    if request.param == "sqlite":
        return f"sqlite://{directory}/queue.db?synchronous=normal"
    if "redis" not in _core.drivers():
        pytest.skip("built without Redis")
    base: str = request.getfixturevalue("server")
    return f"{base}{'&' if '?' in base else '?'}prefix={directory.name}"


def last_attempt(queue: Queue, id: str) -> dict[str, Any]:
    info = queue.find(id)
    return info.history[-1] if info is not None and info.history else {}


def test_jobs_run_concurrently(program: Program) -> None:
    """Rule G1: one child runs a hundred jobs, fifty at a time. Each job has its own
    context, order of steps and outcome."""
    program.queue.push_many([("sleeps", {"n": i}) for i in range(100)])
    run = program.run(
        """
        job_number = contextvars.ContextVar("job_number")
        running, full = 0, []
        @task("sleeps")
        async def sleeps(job: Job, n: int):
            global running
            job_number.set(n)
            running += 1
            seen = running
            if running == 50: full.append(True)
            await until(lambda: full)
            await asyncio.sleep(0.2)  # time to exceed the limit
            running -= 1
            assert job_number.get() == n == job.payload["n"]
            record(n, os.getpid(), seen)
        worker.register(sleeps)
        """,
        async_concurrency=50,
    )
    assert run.code == 0, run.err
    rows = run.records()
    assert sorted(row[0] for row in rows) == list(range(100))
    assert len({row[1] for row in rows}) == 1
    assert max(row[2] for row in rows) == 50


def test_attempt_lifecycle(program: Program) -> None:
    """Rules D1 to D3, M1: middleware, listeners, outcomes, cleanups and errors of concurrent
    jobs."""
    names = ["done", "fails", "not_retryable", "releases", "calls_fail", "cleans", "cancels"]
    ids = {name: program.queue.push("dispatch", {"case": name}) for name in names}
    run = program.run(
        """
        async def middleware(job, payload, call_next):
            await asyncio.sleep(0.01)
            try:
                return await call_next()
            finally:
                record("middleware", payload["case"])
        worker.middleware(middleware)
        @task("dispatch")
        async def dispatch(job: Job, case: str):
            job.defer(lambda: record("cleanup", case))
            await asyncio.sleep(0.1)
            if case == "fails": raise ValueError("it went wrong")
            if case == "not_retryable": raise NotRetryable("never")
            if case == "releases" and job.releases == 0: job.release()
            if case == "calls_fail": job.fail("explicit failure")
            if case == "cancels": raise asyncio.CancelledError()
            if case == "cleans":
                async def async_cleanup():
                    await asyncio.sleep(0.01)
                    record("cleaned")
                job.defer(async_cleanup)
        worker.register(dispatch)
        async def listener(event):
            await asyncio.sleep(0)
            record(event.name, event.job.payload["case"])
        for name in ("job.processed", "job.exception", "job.released"):
            worker.on(name, listener)
        """,
        async_concurrency=20,
    )
    assert run.code == 0, run.err
    records = run.records()
    for name in names:
        assert ["middleware", name] in records and ["cleanup", name] in records, name
    assert "cleaned" in records
    assert ["job.processed", "done"] in records and ["job.released", "releases"] in records
    assert ["job.exception", "fails"] in records and ["job.exception", "cancels"] in records
    reasons = {}
    for info in run.queue.jobs(state="dead"):
        reasons[info.payload["case"]] = (info.reason, info.history[-1]["outcome"])
    assert reasons == {
        "fails": ("attempts_exhausted", "failed"),
        "not_retryable": ("not_retryable", "failed"),
        "calls_fail": ("failed_by_handler", "failed"),
        "cancels": ("attempts_exhausted", "failed"),
    }, (reasons, ids)


def test_timeout_cancels_only_its_own_job(program: Program) -> None:
    """Rule I1: only the task that timed out is cancelled. The child's other jobs, and whatever they
    await, keep running."""
    timed_out = program.queue.push("sleeps", {"s": 60}, timeout=0.5)
    program.queue.push_many([("sleeps", {"s": 1.5})] * 5)
    run = program.run(
        """
        @task("sleeps")
        async def sleeps(s: float):
            try:
                async with asyncio.timeout(30):
                    await asyncio.sleep(s)
            finally:
                await asyncio.sleep(0.01)
                record(s, os.getpid())
        worker.register(sleeps)
        """,
        async_concurrency=10,
    )
    assert run.code == 0, run.err
    info = run.dead("sleeps")
    assert info.id == timed_out and info.reason == "timed_out"
    assert info.last_error is not None and info.last_error["class"] == "jobqueue.JobTimeout"
    assert "killed" not in info.last_error["message"]
    rows = run.records()
    assert sorted(row[0] for row in rows) == [1.5] * 5 + [60]
    assert len({row[1] for row in rows}) == 1


@pytest.mark.slow
def test_job_that_ignores_cancellation_is_killed(program: Program) -> None:
    """Rule I1: a job that swallows the cancellation is killed after timeout_grace. The others
    are requeued without using a try, and run again."""
    ignoring_id = program.queue.push("swallows", timeout=0.5)
    program.queue.push_many([("sleeps", None)] * 3)
    run = program.run(
        """
        @on("swallows")
        async def swallows(job, payload):
            while True:
                try: await asyncio.sleep(60)
                except asyncio.CancelledError: record("swallowed")
        @on("sleeps")
        async def sleeps(job, payload):
            await until(lambda: queue.jobs(state="dead"))
            record("slept", job.attempt, job.crashes)
        """,
        timeout_grace=0.5,
        async_concurrency=10,
    )
    assert run.code == 0, run.err
    assert [info.id for info in run.queue.jobs(state="dead")] == [ignoring_id]
    assert "killed" in (last_attempt(run.queue, ignoring_id)["message"] or "")
    records = run.records()
    assert records.count(["slept", 1, 0]) == 3 and len(records) == 4


@pytest.mark.parametrize("case", ["os._exit(3)", "os.kill(os.getpid(), 9)"])
def test_crash_is_recorded_for_every_running_job(program: Program, case: str) -> None:
    """Rule C5: each running job records a crash, marked `shared` because any may be the cause."""
    ids = program.queue.push_many([("sleeps", None)] * 3)
    process = program.start(
        f"""
        @on("sleeps")
        async def sleeps(job, payload):
            record("started")
            await asyncio.sleep(60)
        @on("dies")
        async def dies(job, payload):
            await asyncio.sleep(0.2)
            {case}
        """,
        tries=2,
        backoff=300,
        stop_when_empty=False,
        async_concurrency=10,
    )
    wait_for(lambda: program.records().count("started") == 3, "three running jobs")
    ids.append(program.queue.push("dies"))
    for id in ids:
        entry = wait_for(lambda: last_attempt(program.queue, str(id)), f"the end of {id}")
        assert entry["outcome"] == "crashed" and entry["shared"] is True, entry
    process.send_signal(signal.SIGTERM)
    assert program.wait(process).code == 0


def test_sys_exit_lets_other_jobs_finish(program: Program) -> None:
    """Rule D4: only the job that exits is affected. Running jobs finish in the same child, and
    later jobs run in a new one."""
    program.queue.push_many([("sleeps", None)] * 3 + [("exits", None)])
    run = program.run(
        """
        started = []
        @on("sleeps")
        async def sleeps(job, payload):
            started.append(job.id)
            await until(lambda: "exits" in started)
            await asyncio.sleep(0.5)
            record("slept", os.getpid(), job.attempt)
        @on("exits")
        async def exits(job, payload):
            await until(lambda: len(started) == 3)
            started.append("exits")
            worker.queue.push("after")
            sys.exit(3)
        @on("after")
        async def after(job, payload): record("after", os.getpid(), job.attempt)
        """,
        async_concurrency=10,
    )
    assert run.code == 0, run.err
    assert last_attempt(run.queue, run.dead("exits").id)["outcome"] == "exited"
    sleeps = [row for row in run.records() if row[0] == "slept"]
    after = [row for row in run.records() if row[0] == "after"]
    assert len(sleeps) == 3 and len({row[1] for row in sleeps}) == 1
    assert {row[2] for row in sleeps} == {1}
    assert len(after) == 1 and after[0][1] != sleeps[0][1]


def test_other_handlers_run_exclusively(program: Program) -> None:
    """A synchronous handler blocks the loop, so it runs alone and gets the usual timeout exception.
    An async handler from the resolver also runs alone (rule G6)."""
    for i in range(30):
        program.queue.push(("sleeps", "plain", "serial")[i % 3], timeout=20)
    timed_out = program.queue.push("times_out", timeout=0.5)
    run = program.run(
        """
        running = 0
        @on("sleeps")
        async def sleeps(job, payload):
            global running
            running += 1
            record("sleeps", 0)
            await asyncio.sleep(0.1)
            running -= 1
        @on("plain")
        def plain(job, payload): record("plain", running)
        async def serial(job, payload):
            record("serial", running)
            await asyncio.sleep(0.01)
        worker.resolver({"serial": serial}.get)
        @on("times_out")
        def times_out(job, payload): time.sleep(60)
        """,
        async_concurrency=10,
    )
    assert run.code == 0, run.err
    records = run.records()
    assert {(name, others) for name, others in records} == {
        ("sleeps", 0),
        ("plain", 0),
        ("serial", 0),
    }
    assert len(records) == 30
    assert 'task "serial" comes from a resolver' in run.err
    info = run.queue.find(timed_out)
    assert info is not None and info.reason == "timed_out"
    assert "killed" not in (info.last_error or {})["message"]


def test_sigterm_waits_for_all_running_jobs(program: Program) -> None:
    """Rule H1: after SIGTERM, the worker waits for all running jobs."""
    program.queue.push_many([("sleeps", None)] * 20)
    process = program.start(
        """
        @on("sleeps")
        async def sleeps(job, payload):
            record("begin")
            await until(job.is_stopping)
            await asyncio.sleep(0.3)
            record("end")
        """,
        stop_when_empty=False,
        async_concurrency=8,
    )
    wait_for(lambda: program.records().count("begin") == 8, "eight running jobs")
    process.send_signal(signal.SIGTERM)
    run = program.wait(process)
    assert run.code == 0, run.err
    assert run.records().count("end") == 8 and len(run.records()) == 16


def test_failure_hook_runs_once(program: Program) -> None:
    """Rule F6: the failure hook also runs exactly once in a child with concurrent jobs."""
    program.queue.push_many([("fails", None)] * 3)
    run = program.run(
        """
        async def hook(info, error):
            await asyncio.sleep(0.01)
            record("hook", info.id)
        @on("fails", failed=hook)
        async def fails(job, payload):
            await asyncio.sleep(0.05)
            raise ValueError("no")
        """,
        async_concurrency=10,
    )
    assert run.code == 0, run.err
    notified = [row[1] for row in run.records()]
    assert (
        sorted(notified) == sorted(info.id for info in run.queue.jobs(state="dead"))
        and len(notified) == 3
    )


def test_payloads_are_isolated(program: Program) -> None:
    """Concurrent jobs with small and large payloads never see each other's data."""
    for i in range(60):
        size = (10, 3000, 300_000)[i % 3]
        program.queue.push(
            "checks", {"i": i, "text": chr(97 + i % 26) * size}, context={"i": str(i)}
        )
    run = program.run(
        """
        @on("checks")
        async def checks(job, payload):
            await asyncio.sleep(0.1)
            i, text = payload["i"], payload["text"]
            size = (10, 3000, 300_000)[i % 3]
            again = queue.find(job.id)
            assert text == chr(97 + i % 26) * size == job.payload["text"]
            assert job.context == {"i": str(i)} and again.payload["i"] == i
            record(i)
        """,
        async_concurrency=30,
    )
    assert run.code == 0, run.err
    assert sorted(run.records()) == list(range(60)), run.out


def test_inline_worker_runs_one_job_at_a_time(queue: Queue) -> None:
    running = 0
    seen = []

    @task("a")
    async def sleeps() -> None:
        nonlocal running
        running += 1
        seen.append(running)
        await asyncio.sleep(0.01)
        running -= 1

    queue.push_many([("a", None)] * 5)
    worker = Worker(queue, tasks=[sleeps], processes=0, async_concurrency=10)
    assert worker.run(stop_when_empty=True, output="quiet") == 0
    assert seen == [1] * 5


def test_the_option_of_a_task_is_refused(queue: Queue) -> None:
    remedy = r"use Worker\(async_concurrency=.*Worker.limit\(name="
    with pytest.raises(ValueError, match=remedy):
        Worker(queue).handle("a", must_not_run, async_concurrency=2)
    with pytest.raises(ValueError, match=remedy):
        task("a", async_concurrency=2)(asyncio.sleep)


def test_invalid_configurations(queue: Queue) -> None:
    with pytest.raises(ValueError, match="async_concurrency.* from 1 to 1000"):
        Worker(queue, async_concurrency=0)
    worker = Worker(queue)

    @task("b")
    async def concurrent() -> None:
        pass

    def middleware(job: Job, payload: Any, call_next: Any) -> Any:
        return call_next()

    worker.register(concurrent).middleware(middleware)
    with pytest.raises(ValueError, match="requires async middleware"):
        worker.run(async_concurrency=5)


@pytest.mark.parametrize(
    "arguments, options, subject",
    [
        ("print", {}, "handler"),
        ("waits, failed=print", {}, "failure hook"),
        ("waits, failed=waits", {}, None),
        ("print", {"processes": 2}, None),
        ("print", {"max_processes": 2}, None),
        ("print", {"async_concurrency": 1}, None),
    ],
)
def test_single_process_notes_synchronous_code(
    program: Program, arguments: str, options: dict[str, int], subject: str | None
) -> None:
    """Rule G12."""
    source = f"""
        async def waits(*_): pass
        worker.handle("a", waits).handle("b", {arguments})
        """
    run = program.run(source, **{"async_concurrency": 2} | options)
    assert run.code == 0, run.err
    noted = re.findall('note: the (.*) of "b" is synchronous', run.out + run.err)
    assert noted == ([subject] if subject else [])
