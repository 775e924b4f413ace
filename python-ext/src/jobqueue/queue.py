# SPDX-License-Identifier: MIT
"""Extends the native Queue with listeners, waiting, bulk pushes and asyncio methods."""
from __future__ import annotations

import asyncio
import os
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime, timedelta
from types import TracebackType
from typing import Any, Union

from . import _core
from ._core import Job
from ._callbacks import synchronous
from .errors import WaitTimeout
from ._reporting import report
from .records import Event, JobInfo, State, Stats

Seconds = Union[int, float, timedelta]
Moment = Union[int, float, timedelta, datetime, str]
Backoff = Union[int, float, str, list[Any], tuple[Any, ...]]
Message = Union[tuple[str], tuple[str, Any], tuple[str, Any, dict[str, Any]]]
Pushed = Union[str, Exception]  # an id, or what push() raises for that job
Listener = Callable[[Event], Any]
Value = Union[None, bool, int, float, str, bytes]
# "SQL", or [SQL (on Redis: a script), parameters]
Statement = Union[str, tuple[str], tuple[str, Sequence[Value]], list[Any]]

_A_JOB = "a tuple (name, payload, {option: value}) is expected"
_SPARES = 4  # handles kept for the next wait()
_WAITERS = 32  # threads for await_(); additional calls are queued
_LOOK = 0.01  # poll interval in seconds for the memory store, which has no notifications
_waiters: ThreadPoolExecutor | None = None


def _pool_of_waiters() -> ThreadPoolExecutor:
    global _waiters
    if _waiters is None:
        _waiters = ThreadPoolExecutor(_WAITERS, "jobqueue-wait")
    return _waiters


def _forget_waiters() -> None:
    global _waiters
    _waiters = None


os.register_at_fork(after_in_child=_forget_waiters)  # threads do not survive a fork


def _deadline(timeout: Seconds) -> float:
    seconds = timeout.total_seconds() if isinstance(timeout, timedelta) else timeout
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError("timeout: a number of seconds is expected")
    if not seconds >= 0:
        raise ValueError("timeout must be a number of seconds, 0 or more")
    return time.monotonic() + seconds


class Queue(_core.Queue):
    """A client for a job store: Queue("sqlite:queue.db"). The DSN defaults to $JOBQUEUE_DSN.

    It connects on first use and is thread-safe. Methods that access the store have an asyncio
    variant with the prefix "a", such as `await queue.apush(...)`, which does not block the loop.
    """

    _listeners: list[Listener]
    _spares: list[_core.Queue] | None = None

    def close(self) -> None:
        """Closes the connection; the next call opens it again."""
        super().close()
        spares, self._spares = self._spares or [], None
        for spare in spares:
            spare.close()

    def __enter__(self) -> Queue:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    async def __aenter__(self) -> Queue:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self.aclose()

    # ---- listeners ---------------------------------------------------------------------------

    def on(self, event: str, listener: Listener) -> Queue:
        """Calls listener(Event) for each job this object has pushed; the event is "job.pushed"."""
        if event != "job.pushed":
            if event in _core.events():
                raise ValueError(f'"{event}" is an event of a Worker, not of a Queue')
            near = _core.event_nearest(event) == "job.pushed"
            hint = ', did you mean "job.pushed"?' if near else "; a Queue has job.pushed"
            raise ValueError(f'unknown event "{event}"{hint}')
        if not callable(listener):
            raise TypeError("on(): the listener must be callable")
        if not hasattr(self, "_listeners"):
            self._listeners = []
            self._on_pushed(self._tell)
        self._listeners.append(synchronous(listener, "a listener of job.pushed"))
        return self

    def _tell(self, id: str, name: str, queue: str) -> None:
        event = Event(
            "job.pushed", queue=queue, connection=self.connection, data={"id": id, "name": name}
        )
        for listener in list(self._listeners):
            try:
                listener(event)
            except Exception as error:
                report("a listener of job.pushed", error)

    # ---- waiting -----------------------------------------------------------------------------

    def wait(self, id: str, timeout: Seconds) -> Any:
        """Waits for a job that was pushed with track=True and returns its result.

        A timeout of 0 checks once. Other threads can use this Queue during the wait.

        Raises JobDead if the job failed permanently or was cancelled, WaitTimeout if it did not
        finish in time, NotFound if it does not exist or was not retained, and PayloadError if its
        result could not be stored.
        """
        end = _deadline(timeout)
        return self._wait_until(id, end, end - time.monotonic(), None)

    def _wait_until(self, id: str, end: float, span: float, stop: threading.Event | None) -> Any:
        """Waits in short intervals to notice `stop` and signals that the native call missed."""
        with self._borrow() as handle:
            while True:
                left = max(0.0, end - time.monotonic())
                step = _LOOK if handle is self else min(left, 1.0)
                try:
                    return handle._wait(id, 0 if handle is self else step)
                except WaitTimeout as error:
                    if left <= step or (stop is not None and stop.is_set()):
                        # Report the total wait rather than the last interval.
                        error.args = (f'job "{id}" had not ended after {max(0.0, span):.3g} s',)
                        raise
                if handle is self:
                    time.sleep(step)

    @contextmanager
    def _borrow(self) -> Iterator[_core.Queue]:
        """Provides a separate handle, so that a long call does not block other threads."""
        if self.driver == "memory":  # a memory store cannot be opened twice
            yield self
            return
        spares = self._spares or []
        handle = spares.pop() if spares else self._twin()
        try:
            yield handle
        finally:
            if self._spares is None:
                self._spares = []
            if len(self._spares) < _SPARES:
                self._spares.append(handle)

    async def await_(self, id: str, timeout: Seconds) -> Any:
        """wait() for asyncio. Uses a dedicated thread pool instead of the loop's executor."""
        stop = threading.Event()
        end = _deadline(timeout)
        span = end - time.monotonic()  # the call may have to wait for a free thread
        try:
            return await asyncio.get_running_loop().run_in_executor(
                _pool_of_waiters(), self._wait_until, id, end, span, stop
            )
        finally:
            stop.set()

    # ---- many --------------------------------------------------------------------------------

    def push_many(
        self,
        jobs: Iterable[Message],
        on_chunk: Callable[[list[Pushed]], Any] | None = None,
    ) -> list[Pushed]:
        """Pushes any number of jobs in chunks. Each job is accepted or rejected individually.

        A job is (name, payload) or (name, payload, {option: value}); an item that is not a tuple
        raises TypeError. Returns the id or exception of each job, in input order. If on_chunk is
        given, it receives the results of each chunk and the method returns [], so that memory use
        stays constant.
        """
        results: list[Pushed] = []
        chunk: list[Message] = []
        take = results.extend if on_chunk is None else synchronous(on_chunk, "on_chunk")

        def send() -> None:
            sent, chunk[:] = list(chunk), []
            take(self._push_chunk(sent))

        try:
            for job in jobs:
                if not isinstance(job, tuple) or not job:
                    _core.refuse_type("a job to push", job, _A_JOB)
                chunk.append(job)
                if len(chunk) >= _core.PUSH_CHUNK:
                    send()
        finally:  # if the iterable raises, still push the jobs that it has yielded
            if chunk:
                send()
        return results

    # ---- asyncio -----------------------------------------------------------------------------

    async def apush(
        self,
        name: str,
        payload: Any = None,
        *,
        queue: str | None = None,
        delay: Seconds | None = None,
        at: datetime | None = None,
        priority: int | None = None,
        id: str | None = None,
        version: int | None = None,
        unique: str | None = None,
        tries: int | None = None,
        timeout: Seconds | None = None,
        backoff: Backoff | None = None,
        retry_until: Moment | None = None,
        expires: Moment | None = None,
        on_expire: str | None = None,
        context: dict[str, str] | None = None,
        track: bool | None = None,
        unique_scope: str | None = None,
        on_duplicate: str | None = None,
        max_wait: Seconds | None = None,
        guard: Statement | None = None,
        idempotent: bool | None = None,
        idempotent_for: Seconds | None = None,
    ) -> str:
        """push() for asyncio."""
        given = {**locals()}
        options: dict[str, Any] = {
            key: value
            for key, value in given.items()
            if key not in ("self", "name", "payload") and value is not None
        }
        return await asyncio.to_thread(self.push, name, payload, **options)

    async def apush_statement(
        self, name: str, payload: Any = None, **options: Any
    ) -> tuple[str, tuple[Value, ...]]:
        """push_statement() for asyncio."""
        return await asyncio.to_thread(self.push_statement, name, payload, **options)

    async def apush_many(
        self,
        jobs: Iterable[Message],
        on_chunk: Callable[[list[Pushed]], Any] | None = None,
    ) -> list[Pushed]:
        """push_many() for asyncio; the iterable and on_chunk run in a thread."""
        return await asyncio.to_thread(self.push_many, jobs, on_chunk)

    async def areserve(self, queues: str | Iterable[str] = (), lease: Seconds = 30) -> Job | None:
        """reserve() for asyncio."""
        return await asyncio.to_thread(self.reserve, queues, lease)

    async def astats(self, queue: str, minutes: int = 60) -> Stats:
        """stats() for asyncio."""
        return await asyncio.to_thread(self.stats, queue, minutes)

    async def aall_stats(self, minutes: int = 0) -> dict[str, Stats]:
        """all_stats() for asyncio."""
        return await asyncio.to_thread(self.all_stats, minutes)

    async def aset_capacity(self, queue: str, n: int) -> None:
        """set_capacity() for asyncio."""
        await asyncio.to_thread(self.set_capacity, queue, n)

    async def aqueues(self) -> list[str]:
        """queues() for asyncio."""
        return await asyncio.to_thread(self.queues)

    async def afind(self, id: str) -> JobInfo | None:
        """find() for asyncio."""
        return await asyncio.to_thread(self.find, id)

    async def ajobs(
        self, queue: str, state: State | str, limit: int = 50, after: str | None = None
    ) -> list[JobInfo]:
        """jobs() for asyncio."""
        return await asyncio.to_thread(self.jobs, queue, state, limit, after)

    async def adead(
        self,
        queue: str | None = None,
        name: str | None = None,
        reason: str | None = None,
        older_than: Seconds | None = None,
        limit: int = 50,
        after: str | None = None,
    ) -> list[JobInfo]:
        """dead() for asyncio."""
        return await asyncio.to_thread(self.dead, queue, name, reason, older_than, limit, after)

    async def aretry(self, ids: str | Iterable[str] | None = None, **filter: Any) -> int:
        """retry() for asyncio."""
        return await asyncio.to_thread(self.retry, ids, **filter)

    async def aforget(self, ids: str | Iterable[str] | None = None, **filter: Any) -> int:
        """forget() for asyncio."""
        return await asyncio.to_thread(self.forget, ids, **filter)

    async def aflush(self, ids: str | Iterable[str] | None = None, **filter: Any) -> int:
        """flush() for asyncio."""
        return await asyncio.to_thread(self.flush, ids, **filter)

    async def aprune(self, dry_run: bool = False, older_than: Seconds | None = None) -> int:
        """prune() for asyncio."""
        return await asyncio.to_thread(self.prune, dry_run, older_than)

    async def apause(self, queue: str | None = None, ttl: Seconds = 0) -> None:
        """pause() for asyncio."""
        await asyncio.to_thread(self.pause, queue, ttl)

    async def aresume(self, queue: str | None = None) -> None:
        """resume() for asyncio."""
        await asyncio.to_thread(self.resume, queue)

    async def arestart_workers(self) -> None:
        """restart_workers() for asyncio."""
        await asyncio.to_thread(self.restart_workers)

    async def acancel(self, id: str, hard: bool = False) -> bool:
        """cancel() for asyncio."""
        return await asyncio.to_thread(self.cancel, id, hard)

    async def aclear(self, queue: str) -> int:
        """clear() for asyncio."""
        return await asyncio.to_thread(self.clear, queue)

    async def aworkers(self) -> list[dict[str, Any]]:
        """workers() for asyncio."""
        return await asyncio.to_thread(self.workers)

    async def adoctor(self, audit: bool = False) -> list[dict[str, str | None]]:
        """doctor() for asyncio."""
        return await asyncio.to_thread(self.doctor, audit)

    async def amigrate(self) -> None:
        """migrate() for asyncio."""
        await asyncio.to_thread(self.migrate)

    async def aping(self) -> float:
        """ping() for asyncio."""
        return await asyncio.to_thread(self.ping)

    async def aclose(self) -> None:
        """close() for asyncio."""
        await asyncio.to_thread(self.close)
