# SPDX-License-Identifier: MIT
"""Retries and undos of a job whose steps run in several asyncio tasks."""
from __future__ import annotations

import asyncio

import pytest

from jobqueue import ActionIncomplete, JobUndone, Queue, State, StepFailed, Suspended
from jobqueue._steps import branches
from test_steps import gather, start, task_group, tester, throw  # noqa: F401


async def gather_all(*awaitables):
    for result in await asyncio.gather(*awaitables, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result


async def nested(*awaitables):
    await gather_all(*map(task_group, awaitables))


async def last_in_place(first, last):
    async with asyncio.TaskGroup() as group:
        group.create_task(first)
        await last


async def first_in_place(first, last):
    await last_in_place(last, first)


# ---- retries ---------------------------------------------------------------------------------


@pytest.mark.parametrize("together", [gather, gather_all, nested, task_group])
@pytest.mark.parametrize("slots", [1, 2])
def test_steps_of_a_sibling_do_not_catch_a_failure(tester, together, slots):
    async def trip(job):
        async def hotel():
            async with semaphore:
                await job.astep("hotel", lambda: throw(OSError()) if is_down else None)

        async def flight():
            async with semaphore:
                for name in "abc":
                    await job.astep(name, effects.append, name)
                    await asyncio.sleep(0.01)
                await gather(job.astep("d", effects.append, "d"))

        semaphore = asyncio.Semaphore(slots)
        await together(hotel(), flight())

    effects, is_down = [], True
    handle = start(tester, trip, tries=1)
    tester.run_pending(raise_errors=False)
    is_down = False
    assert tester.queue.retry(handle) == 1
    tester.run_pending()
    assert (handle.info().state, effects) == (State.DONE, list("abcd"))


async def directly(awaitable):
    await awaitable


@pytest.mark.parametrize("run_saga", [directly, gather])
@pytest.mark.parametrize("run_step", [directly, gather_all, nested])
@pytest.mark.parametrize("run_refund", [directly, nested])
@pytest.mark.parametrize("kind", ["step", "wait", "call"])
def test_a_step_of_code_that_saw_the_failure_catches_it(
    tester, run_saga, run_step, run_refund, kind
):
    async def fail(job):
        await job.asleep("nap", 1)
        if kind == "step":
            await job.astep("ship", throw, OSError())
        await (job.await_for("ship", 0) if kind == "wait" else job.acall("ship", "price"))

    async def saga(job):
        try:
            await run_step(fail(job))
        except Exception:
            await run_refund(job.astep("refund", list))
            raise

    async def handler(job):
        await run_saga(saga(job))

    handle = start(tester, handler, tries=1)
    tester.run_pending()
    tester.advance(2)
    tester.run_pending(raise_errors=False)
    pytest.raises(ActionIncomplete, tester.queue.retry, handle).match("ship")


def test_the_task_factory_of_the_application_is_used_and_restored(tester):
    def factory(loop, coroutine):
        names.append(coroutine.__name__)
        return asyncio.Task(coroutine, loop=loop)

    async def handler(job):
        await gather(job.astep("a", throw, OSError()))

    async def main():
        asyncio.get_running_loop().set_task_factory(factory)
        await tester.arun_pending(raise_errors=False)
        assert asyncio.get_running_loop().get_task_factory() is factory

    names = []
    start(tester, handler, tries=1)
    asyncio.run(main())
    assert names.count("astep") == 2


# ---- undos -----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "together", [gather, gather_all, nested, task_group, first_in_place, last_in_place]
)
@pytest.mark.parametrize("cause", ["step", "fail", "cancel"])
def test_a_branch_that_ends_early_waits_for_the_undo_of_another(tester, together, cause, caplog):
    async def trip(job):
        async def hotel():
            await job.astep("hotel", str, "hotel", undo=undo)
            await job.astep("pause", booked.wait)
            if cause == "fail":
                return job.fail("no")
            await (job.astep("pay", throw, OSError()) if cause == "step" else job.await_for("go"))

        async def flight():
            for name in "ab":
                await asyncio.sleep(0.02)
                await job.astep(name, str, name, undo=undo)
            booked.set()

        booked = asyncio.Event()
        await together(hotel(), flight())

    async def undo(name):
        await asyncio.sleep(0.02)
        undone.append(name)

    undone = []
    handle = start(tester, trip, tries=1)
    tester.run_pending(raise_errors=False)
    if cause == "cancel":
        tester.queue.cancel(handle)
        tester.run_pending()
    assert undone == ["b", "a", "hotel"]
    assert "ignored" not in caplog.text


@pytest.mark.parametrize("together", [gather, task_group])
def test_a_waiting_branch_does_not_hold_its_semaphore(tester, together):
    async def trip(job):
        async def book(name, function):
            async with semaphore:
                await job.astep(name, function, name, undo=undone.append)

        semaphore = asyncio.Semaphore()
        bookings = [book("a", str), book("b", int)]
        await together(*(reversed(bookings) if job.is_undoing() else bookings))

    undone = []
    start(tester, trip, tries=1)
    pytest.raises(JobUndone, tester.run_pending)
    assert undone == ["b", "a"]


@pytest.mark.parametrize("together", [gather, task_group])
@pytest.mark.parametrize("sibling", ["skipped", "blocked"])
def test_an_undo_after_a_caught_failure_is_reached(tester, together, sibling, monkeypatch):
    async def trip(job):
        async def other():
            if job.is_undoing() and sibling == "skipped":
                await job.astep("late", list)
            await asyncio.Event().wait()

        try:
            await together(other(), job.astep("hotel", throw, OSError()))
        except* StepFailed:
            await job.astep("hostel", int, 1, undo=undone.append)
        job.fail("no")

    monkeypatch.setattr(branches, "_IDLE_SECONDS", 0.2)
    monkeypatch.setattr(branches, "_IDLE_SECONDS_OF_CREATORS", 0.1)
    undone = []
    start(tester, trip, tries=1)
    pytest.raises(JobUndone, tester.run_pending)
    assert undone == [1]


def test_the_branches_of_a_reserved_job_are_undone():
    async def flight(job):
        await asyncio.sleep(0.05 if job.is_undoing() else 0)
        await job.astep("flight", int, 1, undo=undone.append)

    undone = []
    with Queue("memory:") as queue:
        queue.push("trip", tries=1)
        while job := queue.reserve():
            try:
                asyncio.run(gather(job.astep("hotel", throw, OSError()), flight(job)))
            except (Suspended, StepFailed) as error:
                job.fail(error)
    assert undone == [1]


def test_concurrent_jobs_keep_their_own_branches(program):
    for n in range(4):
        program.queue.push("trip", n)
    run = program.run(
        """
        @on("trip")
        async def trip(job, n):
            async def flight():
                await asyncio.sleep(0.05 if job.is_undoing() else 0)
                await job.astep("flight", int, n, undo=record)

            async with asyncio.TaskGroup() as group:
                group.create_task(job.astep("hotel", lambda: 1 / 0))
                group.create_task(flight())
        """,
        async_concurrency=4,
    )
    assert sorted(run.records()) == [0, 1, 2, 3], run.err
    assert [job.reason for job in run.queue.jobs(state="dead")] == ["attempts_exhausted"] * 4
