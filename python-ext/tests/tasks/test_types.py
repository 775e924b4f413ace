# SPDX-License-Identifier: MIT
"""Checks the package and a sample program with mypy --strict, and the stub with stubtest."""
from __future__ import annotations

import inspect
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import jobqueue
from jobqueue import _core

GOOD = """
import asyncio
from jobqueue import Job, JobHandle, JobInfo, Queue, State, Step, Task, Worker, task

@task("invoice.send", queue="mail", tries=5, backoff=[10, 60])
def send_invoice(job: Job, invoice: int, to: str = "ada") -> bool:
    return job.attempt > 1

@task("log.trim")
async def trim(days: int) -> None:
    await asyncio.sleep(days)

@task()
async def count(job: Job, word: str) -> int:
    return len(word)

@task(retry_on=[OSError, "shop.Busy"], unique=True, track=True, cost="n")
def double(n: int) -> int:
    return 2 * n

def plain(job: Job, payload: object) -> None: ...

queue = Queue("memory:", read_timeout=1)
a: str = send_invoice.push(queue, invoice=7)
b: str = send_invoice.using(delay=10, cost=5).push(queue, 7, to="grace")
c: str = trim.delay(days=3)
worker: Worker = Worker(queue, tasks=[send_invoice, trim], processes=4).handle("x", plain)
code: int = worker.run(["high", "default"], stop_when_empty=True)
info: JobInfo | None = queue.find(a)
jobs: list[JobInfo] = queue.jobs("default", State.DEAD)
handle: JobHandle[int] = count.delay("a")
total: int = handle.wait() + double.get_handle(handle.id).wait(5) + double(1)
def load(step: Step[int], path: str) -> int:
    return (step.cursor or 0) + 1
def ship(job: Job) -> int:
    n = job.step("a", load, "file") + job.step("b", lambda: 1) + job.wait_for("c", type=int)
    job.call_all("d", {"key": double.message(1)})["key"], job.call_all("e", ["a"])[0]
    return n + job.call("f", double, n=1) + len(job.call("g", "label.print", {}, queue="php"))
async def saga(job: Job) -> int:
    n = job.step("a", load, "file", undo=print) + job.call("b", double, 1, undo=print)
    m = job.step("c", lambda step: len(step.key), undo=lambda step: print(step.result))
    n += job.step("d", lambda step: len(step.key))
    await job.astep("f", lambda step: count(job, step.key), undo=lambda step: step.key)
    return n + m + await job.astep("e", count, job, "a", undo=count)
async def main(job: Job) -> str:
    print(await job.astep("a", count, job, "a") + await job.acall("b", count, "a"))
    print(await count(job, "a") + await (await count.adelay("a")).await_())
    await trim(1)
    return await queue.apush("a", {"n": 1}, delay=1)
"""
# invalid line -> a pattern for the error code that mypy must report, which varies with its version
BAD = {
    'send_invoice.push(queue, invoice="seven")': "arg-type",
    "send_invoice.push(queue, unknown=1)": "call-arg",
    'queue.push("a", bogus=1)': "call-arg",
    "send_invoice.push(invoice=7)": "call-arg",
    "queue.push(7)": "arg-type",
    "asyncio.run(queue.apush(7))": "arg-type",
    'def f(job: Job) -> None: job.call("a", double, "two")': "arg-type|call-overload",
    'def g(job: Job) -> str: n = job.step("a", load, "file"); return n': "return-value",
    'def h(job: Job) -> None: job.step("a", load, "file", undo=5)': "call-arg",
    'def i(job: Job) -> str: n = job.step("a", load, "", undo=print); return n': "return-value",
    'def j(job: Job) -> None: job.step("a", lambda: double("two"), undo=print)': "arg-type",
    'double("two")': "arg-type",
    'text: str = count.delay("a").wait()': "assignment",
    'task("a", trys=3)': "call-arg",
    'task("a", tries="3")': "arg-type",
    'task("a", cost=1.5)': "arg-type",
    'double.using(cost="n")': "arg-type",
    "double.using(dely=3)": "call-arg",
    'double.using(on_duplicate="drop")': "arg-type",
    "Worker(queue, procesess=3)": "call-arg",
    'worker.run(once="yes")': "arg-type",
    'worker.handle("y", plain, max_retries=3)': "call-arg",
}


def mypy_environment() -> dict[str, str]:
    """mypy finds an installed package by itself and rejects an explicit path to it."""
    package = Path(jobqueue.__file__).parents[1]
    return os.environ | ({} if package.name.endswith("-packages") else {"MYPYPATH": str(package)})


def mypy(directory: Path, source: str, *options: str) -> subprocess.CompletedProcess[str]:
    pytest.importorskip("mypy")
    (directory / "user.py").write_text(source)
    return subprocess.run(
        [
            sys.executable,
            "-m",
            "mypy",
            "--strict",
            "--enable-incomplete-feature=Unpack",  # for mypy before 1.7
            "--cache-dir",
            str(directory / "cache"),
            *options,
        ],
        capture_output=True,
        text=True,
        cwd=directory,
        env=mypy_environment(),
    )


@pytest.mark.slow
def test_the_package_is_typed(directory: Path) -> None:
    result = mypy(directory, "", "-p", "jobqueue")
    assert result.returncode == 0, result.stdout


@pytest.mark.slow
def test_programs_are_checked(directory: Path) -> None:
    result = mypy(directory, GOOD, "user.py")
    assert result.returncode == 0, result.stdout
    result = mypy(directory, GOOD + "\n".join(BAD) + "\n", "user.py")
    first = GOOD.count("\n") + 1
    for i, code in enumerate(BAD.values()):
        prefix = f"user.py:{first + i}:"
        errors = [line for line in result.stdout.splitlines() if line.startswith(prefix)]
        assert any(re.search(code, line) for line in errors), f"{list(BAD)[i]}\n{result.stdout}"


@pytest.mark.slow
def test_stub_matches_the_module(directory: Path) -> None:
    stubtest = pytest.importorskip("mypy.stubtest")
    # The stub cannot use @disjoint_base, because older versions of mypy reject that decorator.
    knows_decorator = hasattr(stubtest.parse_options(["jobqueue"]), "ignore_disjoint_bases")
    options = ["--ignore-disjoint-bases"] if knows_decorator else []
    (directory / "mypy.ini").write_text("[mypy]\nenable_incomplete_feature = Unpack\n")
    options.append("--mypy-config-file=mypy.ini")
    # Older versions misreport positional-only parameters of overloads. These are written in Python.
    (directory / "allowed").write_text(r"jobqueue\._core\.Job\.a?(step|call)")
    options += ["--allowlist=allowed", "--ignore-unused-allowlist"]
    result = subprocess.run(
        [sys.executable, "-m", "mypy.stubtest", *options, "jobqueue._core"],
        capture_output=True,
        text=True,
        cwd=directory,
        env=mypy_environment(),
    )
    assert result.returncode == 0, result.stdout + result.stderr


def test_public_api_has_docstrings() -> None:
    for name in jobqueue.__all__:
        member = getattr(jobqueue, name)
        if callable(member):
            assert inspect.getdoc(member), name
    for cls in (jobqueue.Queue, jobqueue.Worker, jobqueue.Job):
        for name, method in inspect.getmembers(cls, callable):
            if not name.startswith("_"):
                assert inspect.getdoc(method), f"{cls.__name__}.{name}"
                inspect.signature(method)


def test_module_uses_the_stable_abi() -> None:
    assert _core.__file__ and _core.__file__.endswith(".abi3.so")


def test_free_threaded_python_is_refused() -> None:
    command = [sys.executable, "-c", "import sys; sys.abiflags = 't'; import jobqueue"]
    error = subprocess.run(command, capture_output=True, text=True, check=False).stderr
    assert "ImportError: jobqueue does not support free-threaded Python" in error
