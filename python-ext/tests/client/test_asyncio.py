# SPDX-License-Identifier: MIT
"""The asyncio variants of Queue's methods work and do not block the event loop."""
from __future__ import annotations

import asyncio
import inspect
import multiprocessing
import os
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import HANG_SECONDS
from jobqueue import PayloadError, PushIncomplete, Queue, State, StoreError, WaitTimeout, task
from stores import SERVERS, fresh_store

pytestmark = pytest.mark.asyncio


@task("a.task", queue="mail")
async def mail_task(n: int) -> None:
    ...


async def test_async_variants(dsn: str) -> None:
    async with Queue(dsn) as queue:
        id = await queue.apush("a", {"n": 1}, queue="mail", priority=2, context={"t": "1"})
        info = await queue.afind(id)
        assert info is not None and info.payload == {"n": 1} and info.priority == 2
        assert await mail_task.apush(queue, n=5)
        with pytest.raises(PushIncomplete) as caught:
            await queue.apush_many([("b", 1), ("c", {1})])
        results = caught.value.results
        assert isinstance(results[0], str) and isinstance(results[1], PayloadError)
        with pytest.raises(PayloadError):
            await queue.apush("a", {1})
        with pytest.raises(ValueError):
            await queue.apush("a", delay=-1)
        assert (await queue.astats("mail")).ready == 2 and "mail" in await queue.aqueues()
        assert [info.id for info in await queue.ajobs("mail", State.READY)][0] == id
        job = await queue.areserve("mail")
        assert job is not None and job.id == id
        job.fail("no")
        assert [
            info.id for info in await queue.ajobs(state="dead", reason="failed_by_handler")
        ] == [id]
        assert await queue.aretry(id) == 1 and await queue.adelete(all=True) == 0
        assert "mail" in await queue.aqueues() and len(await queue.aworkers()) >= 0


async def test_concurrent_pushes(queue: Queue) -> None:
    await asyncio.gather(*(queue.apush("a", i) for i in range(100)))
    assert queue.stats("default").ready == 100


async def test_event_loop_keeps_running_during_a_call() -> None:
    """An unresponsive store blocks only the caller that is using it."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        queue = Queue(
            f"redis://127.0.0.1:{port}/0", read_timeout=HANG_SECONDS, connect_timeout=HANG_SECONDS
        )
        pushing = asyncio.create_task(queue.apush("a"))
        connection, _ = await asyncio.to_thread(server.accept)
        await asyncio.to_thread(connection.recv, 1)
        assert not pushing.done()
    connection.close()
    await asyncio.wait([pushing])
    assert pushing.exception() is not None


async def test_async_variants_have_the_signature_of_their_method(queue: Queue) -> None:
    assert inspect.iscoroutinefunction(queue.apush) and queue.apush.__name__ == "apush"
    assert inspect.signature(queue.apush) == inspect.signature(queue.push)


@pytest.fixture
def silent_queue() -> Iterator[Queue]:
    """A Queue whose server accepts connections and never replies."""
    with socket.create_server(("127.0.0.1", 0), backlog=128) as server:
        port = server.getsockname()[1]
        with Queue(f"redis://127.0.0.1:{port}/0", read_timeout=0.2, connect_timeout=0.2) as queue:
            yield queue


@pytest.fixture(params=["sqlite", *(pytest.param(s, marks=pytest.mark.slow) for s in SERVERS)])
def any_queue(request: pytest.FixtureRequest, directory: Path) -> Iterator[Queue]:
    for dsn in fresh_store(request.param, directory):
        with Queue(dsn) as queue:
            yield queue


async def test_timeouts_do_not_add_up(silent_queue: Queue) -> None:
    """Calls are sent one at a time, so 1,000 timeouts of 0.2 s would take 200 s. Instead, the
    waiting calls fail without being sent once two calls in a row have failed."""
    async with asyncio.timeout(20):
        pushes = (silent_queue.apush("a") for _ in range(1000))
        errors = await asyncio.gather(*pushes, return_exceptions=True)
        assert all(isinstance(error, StoreError) and error.is_retryable() for error in errors)
        assert "was not sent" in str(errors[-1])

        bulk_pushes = (silent_queue.apush_many([("a",)]) for _ in range(1000))
        results = await asyncio.gather(*bulk_pushes, return_exceptions=True)
        assert all(isinstance(error, StoreError) for error in results)
        assert "was not sent" not in str(results[0])  # a later call tries the store again


async def test_default_executor_is_not_used(queue: Queue, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(asyncio.get_running_loop(), "run_in_executor", None)
    id = await queue.apush("a", track=True)
    await queue.apush_many([("a",)])
    with pytest.raises(WaitTimeout):
        await queue.await_(id, 0.05)
    await queue.aclose()


async def test_a_thousand_waits(any_queue: Queue) -> None:
    queue = any_queue
    finished = queue.push("a", track=True)
    queue.reserve().done(1)
    pending = queue.push("b", track=True)
    threads, descriptors = threading.active_count(), len(os.listdir("/dev/fd"))
    waits = asyncio.gather(*(queue.await_(pending, 120) for _ in range(1000)))
    async with asyncio.timeout(60):
        assert await queue.await_(finished, 30) == 1
        with pytest.raises(WaitTimeout):
            await queue.await_(pending, 0.1)
        assert threading.active_count() <= threads + 2
        assert len(os.listdir("/dev/fd")) <= descriptors + 8
        queue.reserve().done(2)
        assert await waits == [2] * 1000


async def test_wait_ends_while_the_store_hangs() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        queue = Queue(f"redis://127.0.0.1:{port}/0", read_timeout=60, connect_timeout=60)
        with pytest.raises(WaitTimeout) as raised:
            await asyncio.wait_for(queue.await_("a", 0), 30)
        assert raised.value.id == "a"


async def test_cancellation(dsn: str) -> None:
    """Cancelling drops a call that has not started. An areserve() that has already started runs to
    its end, and the job that it reserved is then released."""
    reserved, proceed = threading.Event(), threading.Event()

    class SlowQueue(Queue):
        def reserve(self):
            job = super().reserve()
            reserved.set()
            proceed.wait(30)
            return job

    async with SlowQueue(dsn) as queue:
        id = await queue.apush("a")
        calls = asyncio.gather(queue.areserve(), queue.apush("dropped"))
        await asyncio.to_thread(reserved.wait, 30)
        calls.cancel()
        with pytest.raises(asyncio.CancelledError):
            await calls
        proceed.set()
        # Calls run in order on one thread. After aqueues(), the cancelled reserve() has ended
        # and queued its release, so the release runs before the ajobs() below.
        await queue.aqueues()
        assert [job.id for job in await queue.ajobs("default", State.READY)] == [id]


async def test_calls_work_after_a_fork(queue: Queue) -> None:
    await queue.apush("parent")
    child = multiprocessing.get_context("fork").Process(
        target=lambda: asyncio.run(asyncio.wait_for(queue.apush("child"), 20))
    )
    child.start()
    child.join()
    assert queue.stats("default").ready == 2
