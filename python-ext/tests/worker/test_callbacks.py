# SPDX-License-Identifier: MIT
"""A callback whose body does not run is never treated as a success (rule D9).

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import contextlib
from typing import Any

import pytest

from conftest import Program, must_not_run

from jobqueue import Queue, Worker


def generator(*args: Any) -> Any:
    yield


async def async_generator(*args: Any) -> Any:
    yield


async def coroutine(*args: Any) -> None:
    pass


class GeneratorObject:
    def __call__(self, *args: Any) -> Any:
        yield


@pytest.mark.parametrize("function", [generator, async_generator, GeneratorObject()])
def test_registration_rejects_generators(queue: Queue, function: Any) -> None:
    worker = Worker(queue)
    for register in (
        lambda: worker.handle("a", function),
        lambda: worker.handle("a", must_not_run, failed=function),
        lambda: worker.middleware(function),
        lambda: worker.resolver(function),
        lambda: worker.on("job.processing", function),
        lambda: queue.on("job.pushed", function),
    ):
        with pytest.raises(TypeError, match="generator function"):
            register()


def test_synchronous_callbacks_reject_coroutines(queue: Queue) -> None:
    for call in (
        lambda: queue.on("job.pushed", coroutine),
        lambda: queue.push_many([("a",)], lambda ids: coroutine()),
        lambda: Worker(queue, processes=0, output=coroutine).run(once=True),
    ):
        with pytest.raises(TypeError, match="cannot be async"):
            call()


def test_wrapped_generator_in_a_failure_hook_is_logged(queue: Queue, capfd: Any) -> None:
    hook = contextlib.contextmanager(generator)
    queue.push("a")
    worker = Worker(queue, processes=0, tries=1).handle("a", must_not_run, failed=hook)
    worker.on("job.failed", lambda event: worker.stop()).run(max_time=60)
    assert "returned the generator generator()" in capfd.readouterr().err


@pytest.mark.parametrize("processes, concurrency", [(0, 1), (1, 1), (1, 4)])
def test_wrapped_callbacks_run_or_fail(program: Program, processes: int, concurrency: int) -> None:
    # The cleanup comes last, because its failure stops an inline worker.
    generators = ["handler", "middleware", "listener", "deferred"]
    for case in ["dropped", "nested", "returned", *generators]:
        program.queue.push("a", case, id=case)
    run = program.run(
        """
        def generator():
            yield
        async def body(case):
            record(case)
        @on("a")
        async def handler(job, case):
            if case == "deferred":
                return job.defer(generator)
            return generator() if case == "handler" else body(case)
        async def middleware(job, case, call_next):
            if case == "middleware":
                return generator()
            if case == "dropped":
                call_next()
                return
            return call_next() if case == "returned" else await call_next()
        worker.middleware(middleware)
        worker.on("job.processing", lambda e: generator() if e.job.id == "listener" else None)
        """,
        processes=processes,
        async_concurrency=concurrency,
    )
    errors = {job.id: str(job.last_error) for job in program.queue.jobs(state="dead")}
    assert sorted(run.records()) == ["nested", "returned"]
    assert "did not await call_next()" in errors.pop("dropped")
    assert sorted(errors) == sorted(generators)
    assert all("returned the generator" in error for error in errors.values())
